// Prints the first values of a topic, for tests/platforms/kernels/tls.py: encrypted BOOTSTRAP CA_FILE TOPIC COUNT.
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"strconv"

	"github.com/twmb/franz-go/pkg/kgo"

	"penstock/tests/clients/go/trip"
)

func main() {
	pem, err := os.ReadFile(os.Args[2])
	trip.Check(err)
	authorities := x509.NewCertPool()
	authorities.AppendCertsFromPEM(pem)
	left, err := strconv.Atoi(os.Args[4])
	trip.Check(err)
	client, err := kgo.NewClient(kgo.SeedBrokers(os.Args[1]), kgo.DialTLSConfig(&tls.Config{RootCAs: authorities}),
		kgo.ConsumeTopics(os.Args[3]), kgo.WithLogger(kgo.BasicLogger(os.Stderr, kgo.LogLevelWarn, nil)))
	trip.Check(err)
	for left > 0 {
		fetches := client.PollRecords(context.Background(), left)
		trip.Check(fetches.Err())
		fetches.EachRecord(func(record *kgo.Record) { fmt.Printf("%s\n", record.Value) })
		left -= fetches.NumRecords()
	}
}
