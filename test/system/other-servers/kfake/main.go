// Runs franz-go's kfake, a Kafka server in memory, until standard input ends. Prints its addresses as one line of JSON.
package main

import (
	"encoding/json"
	"io"
	"log"
	"os"

	"github.com/twmb/franz-go/pkg/kfake"
)

func main() {
	cluster, err := kfake.NewCluster(kfake.NumBrokers(1))
	if err != nil {
		log.Fatal(err)
	}
	defer cluster.Close()
	if err := json.NewEncoder(os.Stdout).Encode(map[string]any{"event": "ready", "brokers": cluster.ListenAddrs()}); err != nil {
		log.Fatal(err)
	}
	io.Copy(io.Discard, os.Stdin)
}
