// Usage: software HOST SECTION writes rows until its standard input ends, and reads them back.
// software HOST load OPERATION SECONDS CLIENTS KEYS is the load generator of bench/cql.py.
package main

import (
	"encoding/json"
	"fmt"
	"io"
	"log"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	gocql "github.com/apache/cassandra-gocql-driver/v2"
)

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func work(session *gocql.Session, section string) {
	must(session.Query("CREATE TABLE go (p int, c timeuuid, n int, PRIMARY KEY (p, c))").Exec())
	var ended atomic.Bool
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin)
		ended.Store(true)
	}()
	written := 0
	for id := gocql.TimeUUID(); !ended.Load(); time.Sleep(10 * time.Millisecond) {
		if err := session.Query("INSERT INTO go (p, c, n) VALUES (0, ?, ?)", id, written).Exec(); err != nil {
			log.Print(err)
			continue
		}
		id = gocql.TimeUUID()
		if written++; written == 20 {
			fmt.Println("ready", section)
		}
	}
	rows := session.Query("SELECT n FROM go WHERE p = 0").PageSize(13).Iter()
	read := 0
	for n := 0; rows.Scan(&n) && n == read && read < written; {
		read++
	}
	must(rows.Close())
	fmt.Println(map[bool]string{true: "ok", false: "FAILED"}[read == written], section, read, "of", written, "rows in order")
}

func load(session *gocql.Session, operation string, seconds, clients, keys int) {
	value := make([]byte, 200)
	for i := range value {
		value[i] = byte(rand.N(256))
	}
	var next, failed atomic.Int64
	call := map[string]func() error{
		"fill":  func() error { return session.Query("INSERT INTO kv (k, v) VALUES (?, ?)", next.Add(1)-1, value).Exec() },
		"write": func() error { return session.Query("INSERT INTO kv (k, v) VALUES (?, ?)", rand.N(keys), value).Exec() },
		"read":  func() error { return session.Query("SELECT v FROM kv WHERE k = ?", rand.N(keys)).Scan(new([]byte)) },
		"transaction": func() error {
			_, err := session.Query("INSERT INTO once (k, v) VALUES (?, ?) IF NOT EXISTS", rand.Int64(), value).MapScanCAS(map[string]any{})
			return err
		},
	}[operation]
	began := time.Now()
	goesOn := func() bool {
		if operation == "fill" {
			return next.Load() < int64(keys)
		}
		return time.Since(began) < time.Duration(seconds)*time.Second
	}
	taken := make([][]time.Duration, clients)
	var group sync.WaitGroup
	for client := range clients {
		group.Go(func() {
			for goesOn() {
				sent := time.Now()
				if call() != nil {
					failed.Add(1)
					continue
				}
				taken[client] = append(taken[client], time.Since(sent))
			}
		})
	}
	group.Wait()
	all := slices.Concat(taken...)
	slices.Sort(all)
	if len(all) == 0 {
		log.Fatal("no request succeeded")
	}
	must(json.NewEncoder(os.Stdout).Encode(map[string]any{"calls": len(all), "failed": failed.Load(),
		"per_second": float64(len(all)) / time.Since(began).Seconds(), "p99_ms": all[len(all)*99/100].Seconds() * 1000}))
}

func main() {
	cluster := gocql.NewCluster(os.Args[1])
	cluster.Keyspace, cluster.Consistency, cluster.Timeout, cluster.ConnectTimeout = "drivers", gocql.Quorum, time.Minute, time.Minute
	cluster.PoolConfig.HostSelectionPolicy = gocql.TokenAwareHostPolicy(gocql.RoundRobinHostPolicy())
	session, err := cluster.CreateSession()
	must(err)
	defer session.Close()
	if os.Args[2] != "load" {
		work(session, os.Args[2])
		return
	}
	number := func(i int) int {
		n, err := strconv.Atoi(os.Args[i])
		must(err)
		return n
	}
	load(session, os.Args[3], number(4), number(5), number(6))
}
