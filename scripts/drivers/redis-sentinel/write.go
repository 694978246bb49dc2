// The writer for go-redis; see writers.mjs.
package main

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/redis/go-redis/v9"
)

func main() {
	options := &redis.FailoverOptions{MasterName: "mymaster"}
	for _, port := range os.Args[1:] {
		options.SentinelAddrs = append(options.SentinelAddrs, "127.0.0.1:"+port)
	}
	client := redis.NewFailoverClient(options)
	for number := 0; ; number++ {
		key := fmt.Sprintf("go-redis:%d", number)
		if err := client.Set(context.Background(), key, number, 0).Err(); err != nil {
			fmt.Fprintln(os.Stderr, err)
		} else {
			fmt.Println(number)
		}
		time.Sleep(50 * time.Millisecond)
	}
}
