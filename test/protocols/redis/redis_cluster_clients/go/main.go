// go-redis's cluster client with its default settings. redis_cluster_clients.py runs it, and describes the steps.
//
// usage: software SEED SECTION
package main

import (
	"context"
	"fmt"
	"io"
	"math"
	"os"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"
)

const lastKeys = 64

func run(seed, name string, finished *atomic.Bool) (string, error) {
	ctx := context.Background()
	client := redis.NewClusterClient(&redis.ClusterOptions{Addrs: []string{seed + ":6379"}})
	key := func(number int) string { return name + ":" + strconv.Itoa(number) }
	written, failures := 0, []error{}
	for last := math.MaxInt; written < last; time.Sleep(20 * time.Millisecond) {
		if finished.Load() && last == math.MaxInt {
			last = written + lastKeys
		}
		if err := client.Set(ctx, key(written), written, 0).Err(); err != nil {
			failures = append(failures, err)
		} else if written++; written == 20 {
			fmt.Println("ready", name)
		}
	}
	replies, err := client.Pipelined(ctx, func(pipeline redis.Pipeliner) error {
		for number := range written {
			pipeline.Get(ctx, key(number))
		}
		return nil
	})
	if err != nil {
		return "", err
	}
	for number, reply := range replies {
		if reply.(*redis.StringCmd).Val() != strconv.Itoa(number) {
			return "", fmt.Errorf("an acknowledged write is lost: %v", reply)
		}
	}
	var listed atomic.Int64
	err = client.ForEachMaster(ctx, func(ctx context.Context, master *redis.Client) error {
		keys, err := master.Keys(ctx, name+":*").Result()
		listed.Add(int64(len(keys)))
		return err
	})
	if err != nil || listed.Load() != int64(written) {
		return "", fmt.Errorf("the masters list %d of %d keys: %v", listed.Load(), written, err)
	}
	return fmt.Sprintf("%d keys, %d errors %v", written, len(failures), failures[:min(1, len(failures))]), nil
}

func main() {
	var finished atomic.Bool
	go func() {
		io.Copy(io.Discard, os.Stdin)
		finished.Store(true)
	}()
	if summary, err := run(os.Args[1], os.Args[2], &finished); err != nil {
		fmt.Println("FAILED", os.Args[2], err)
	} else {
		fmt.Println("ok", os.Args[2], summary)
	}
}
