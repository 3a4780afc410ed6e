// Command s3load sends one kind of signed request to an S3 server, and prints the results as JSON.
package main

import (
	"bufio"
	"crypto/hmac"
	"crypto/sha256"
	"flag"
	"fmt"
	"io"
	"log"
	"math/rand"
	"net"
	"net/http"
	"sort"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

var (
	host    = flag.String("host", "", "HOST:PORT")
	secret  = flag.String("secret", "", "of the access key root")
	method  = flag.String("method", "GET", "HTTP method")
	target  = flag.String("target", "", "path and sorted query; # stands for a number")
	size    = flag.Int64("size", 0, "bytes that a PUT sends, or that a GET must at least return")
	keys    = flag.Int64("keys", 1, "how many numbers there are")
	clients = flag.Int("clients", 1, "connections")
	seconds = flag.Float64("seconds", 0, "0: each number is used once")
)

func authorization(path, query, date string) string {
	const names = "host;x-amz-content-sha256;x-amz-date"
	canonical := fmt.Sprintf("%s\n%s\n%s\nhost:%s\nx-amz-content-sha256:UNSIGNED-PAYLOAD\nx-amz-date:%s\n\n%s\nUNSIGNED-PAYLOAD",
		*method, path, query, *host, date, names)
	scope := date[:8] + "/us-east-1/s3/aws4_request"
	text := fmt.Sprintf("AWS4-HMAC-SHA256\n%s\n%s\n%x", date, scope, sha256.Sum256([]byte(canonical)))
	key := []byte("AWS4" + *secret)
	for _, part := range append(strings.Split(scope, "/"), text) {
		mac := hmac.New(sha256.New, key)
		mac.Write([]byte(part))
		key = mac.Sum(nil)
	}
	return fmt.Sprintf("AWS4-HMAC-SHA256 Credential=root/%s, SignedHeaders=%s, Signature=%x", scope, names, key)
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

// call uses one large buffer, so that the generator takes little of the CPU that it shares with the server.
func call(connection net.Conn, reader *bufio.Reader, buffer []byte, number int64) {
	url := strings.Replace(*target, "#", fmt.Sprintf("%08d", number), 1)
	path, query, _ := strings.Cut(url, "?")
	date, left := time.Now().UTC().Format("20060102T150405Z"), *size
	if *method == "GET" {
		left = 0
	}
	pieces := net.Buffers{fmt.Appendf(nil, "%s %s HTTP/1.1\r\nHost: %s\r\nx-amz-content-sha256: UNSIGNED-PAYLOAD\r\nx-amz-date: %s\r\n"+
		"Authorization: %s\r\nContent-Length: %d\r\n\r\n", *method, url, *host, date, authorization(path, query, date), left)}
	for ; left > int64(len(buffer)); left -= int64(len(buffer)) {
		pieces = append(pieces, buffer)
	}
	pieces = append(pieces, buffer[:left])
	must(pieces.WriteTo(connection))
	response := must(http.ReadResponse(reader, nil))
	received := must(io.CopyBuffer(struct{ io.Writer }{io.Discard}, response.Body, buffer))
	if response.StatusCode != 200 || (*method == "GET" && received < *size) {
		log.Fatalf("%s: %s with %d bytes: %.200q", url, response.Status, received, buffer)
	}
}

func main() {
	flag.Parse()
	var (
		next      atomic.Int64
		running   sync.WaitGroup
		lock      sync.Mutex
		latencies []float64
	)
	start := time.Now()
	for client := 0; client < *clients; client++ {
		running.Add(1)
		go func() {
			defer running.Done()
			connection := must(net.Dial("tcp", *host))
			reader, buffer := bufio.NewReaderSize(connection, 16<<10), make([]byte, 512<<10)
			must(rand.Read(buffer))
			for {
				number, sent := next.Add(1)-1, time.Now()
				if *seconds > 0 {
					number = rand.Int63n(*keys)
				}
				if number >= *keys || (*seconds > 0 && sent.Sub(start).Seconds() > *seconds) {
					return
				}
				call(connection, reader, buffer, number)
				lock.Lock()
				latencies = append(latencies, time.Since(sent).Seconds())
				lock.Unlock()
			}
		}()
	}
	running.Wait()
	sort.Float64s(latencies)
	fmt.Printf(`{"calls": %d, "per_second": %f, "p99_ms": %f}`+"\n",
		len(latencies), float64(len(latencies))/time.Since(start).Seconds(), latencies[len(latencies)*99/100]*1000)
}
