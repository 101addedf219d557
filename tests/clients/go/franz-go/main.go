// franz-go: see ../../README.md.
package main

import (
	"bufio"
	"context"
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"penstock/tests/clients/go/trip"
)

var codecs = map[string]kgo.CompressionCodec{
	"plain": kgo.NoCompression(), "none": kgo.NoCompression(), "gzip": kgo.GzipCompression(),
	"snappy": kgo.SnappyCompression(), "lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression(),
}

func produce(ctx context.Context, bootstrap, topic, run string, messages []trip.Message) {
	options := []kgo.Opt{kgo.SeedBrokers(bootstrap), kgo.DefaultProduceTopic(topic), kgo.ProducerBatchMaxBytes(1048576),
		kgo.ProducerBatchCompression(codecs[run])}
	if run == "plain" {
		options = append(options, kgo.DisableIdempotentWrite(), kgo.RequiredAcks(kgo.LeaderAck()))
	}
	client, err := kgo.NewClient(options...)
	trip.Check(err)
	defer client.Close()
	created, err := kadm.NewClient(client).CreateTopics(ctx, 1, 1, nil, topic)
	trip.Check(err)
	trip.Check(created[topic].Err)
	var records []*kgo.Record
	for _, message := range messages {
		record := &kgo.Record{Timestamp: message.Time, Key: message.Key, Value: message.Value}
		for _, header := range message.Headers {
			record.Headers = append(record.Headers, kgo.RecordHeader{Key: header.Name, Value: header.Value})
		}
		records = append(records, record)
	}
	trip.Check(client.ProduceSync(ctx, records...).FirstErr())
}

func read(ctx context.Context, bootstrap, topic string, start trip.Start, next func(trip.Message) bool) {
	from := kgo.NewOffset().At(start.Offset)
	if !start.Time.IsZero() {
		from = kgo.NewOffset().AfterMilli(start.Time.UnixMilli())
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(bootstrap),
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {0: from}}), kgo.ConsumeResetOffset(kgo.NoResetOffset()))
	trip.Check(err)
	defer client.Close()
	for goesOn := true; goesOn; {
		fetches := client.PollFetches(ctx)
		trip.Check(fetches.Err())
		fetches.EachRecord(func(record *kgo.Record) {
			message := trip.Message{Offset: record.Offset, Time: record.Timestamp, Key: record.Key, Value: record.Value}
			for _, header := range record.Headers {
				message.Headers = append(message.Headers, trip.Header{Name: header.Key, Value: header.Value})
			}
			goesOn = next(message)
		})
	}
}

var balancers = map[string][]kgo.Opt{
	"classic":     {kgo.Balancers(kgo.RangeBalancer())},
	"cooperative": {kgo.Balancers(kgo.CooperativeStickyBalancer())},
	"consumer":    {kgo.ServerSideBalancer(), kgo.Balancers(kgo.StickyBalancer())},
}

func member(stop context.Context, as trip.Membership) {
	options := append([]kgo.Opt{kgo.SeedBrokers(as.Bootstrap), kgo.ConsumeTopics(as.Topic), kgo.ConsumerGroup(as.Group),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.DisableAutoCommit(), kgo.SessionTimeout(as.Session),
		kgo.HeartbeatInterval(500 * time.Millisecond), kgo.FetchMaxWait(50 * time.Millisecond)}, balancers[as.Protocol]...)
	if as.Instance != "" {
		options = append(options, kgo.InstanceID(as.Instance))
	}
	client, err := kgo.NewClient(options...)
	trip.Check(err)
	defer client.Close()
	for stop.Err() == nil {
		var lines strings.Builder
		fetches := client.PollFetches(stop)
		fetches.EachRecord(func(record *kgo.Record) {
			fmt.Fprintf(&lines, "%d %d %s\n", record.Partition, record.Offset, record.Value)
		})
		if lines.Len() == 0 {
			continue
		}
		_, err := as.Out.WriteString(lines.String()) // the output must show every record whose offset is committed
		trip.Check(err)
		if err := client.CommitUncommittedOffsets(context.Background()); err != nil {
			log.Print("commit: ", err) // the group is rebalancing: the next owner reads these records again
		}
	}
}

const abortEvery = 5

// copyTopic copies a topic in transactions, until no record has arrived for three seconds.
func copyTopic(bootstrap, from, to, group, protocol string) {
	options := []kgo.Opt{kgo.SeedBrokers(bootstrap), kgo.ConsumeTopics(from), kgo.ConsumerGroup(group),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.RequireStableFetchOffsets(), kgo.TransactionalID("copier"), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.SessionTimeout(6 * time.Second), kgo.FetchMaxWait(50 * time.Millisecond)}
	if protocol == "consumer" {
		options = append(options, kgo.ServerSideBalancer(), kgo.Balancers(kgo.StickyBalancer()))
	}
	session, err := kgo.NewGroupTransactSession(options...)
	trip.Check(err)
	defer session.Close()
	ctx := context.Background()
	// Other clients send InitProducerId first. Without it, the pending offsets of a killed predecessor's transaction
	// block the group until that transaction times out.
	_, _, err = session.Client().ProducerID(ctx)
	trip.Check(err)
	last := time.Now()
	for turn := 1; time.Since(last) < 3*time.Second; {
		poll, cancel := context.WithTimeout(ctx, 100*time.Millisecond)
		fetches := session.PollRecords(poll, 100)
		cancel()
		if fetches.NumRecords() == 0 {
			continue
		}
		trip.Check(session.Begin())
		fetches.EachRecord(func(record *kgo.Record) {
			session.Produce(ctx, &kgo.Record{Topic: to, Partition: record.Partition, Key: record.Key, Value: record.Value}, nil)
		})
		_, err := session.End(ctx, kgo.TransactionEndTry(turn%abortEvery != 0)) // an abort rewinds to the committed offsets
		trip.Check(err)
		last = time.Now()
		turn++
	}
}

// share prints the jobs as a member of a share group, and rejects those without a value.
func share(bootstrap string) {
	client, err := kgo.NewClient(kgo.SeedBrokers(bootstrap), kgo.ShareGroup("workers"), kgo.ConsumeTopics("jobs"),
		kgo.ShareMaxRecords(10))
	trip.Check(err)
	for {
		fetches := client.PollFetches(context.Background())
		trip.Check(fetches.Err())
		fetches.EachRecord(func(record *kgo.Record) {
			if record.Value == nil {
				record.Ack(kgo.AckReject)
				return
			}
			fmt.Println(string(record.Value))
			record.Ack(kgo.AckAccept)
		})
	}
}

// write produces the lines of its standard input to one partition, and fails if one is not acknowledged.
func write(bootstrap, topic, partition string) {
	index, err := strconv.Atoi(partition)
	trip.Check(err)
	client, err := kgo.NewClient(kgo.SeedBrokers(bootstrap), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	trip.Check(err)
	defer client.Close()
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		record := &kgo.Record{Topic: topic, Partition: int32(index), Value: []byte(lines.Text())}
		trip.Check(client.ProduceSync(context.Background(), record).FirstErr())
	}
}

func main() {
	if os.Args[1] == "write" {
		write(os.Args[2], os.Args[3], os.Args[4])
		return
	}
	if os.Args[1] == "share" {
		share(os.Args[2])
	}
	if os.Args[1] == "copy" {
		copyTopic(os.Args[2], os.Args[3], os.Args[4], os.Args[5], os.Args[6])
		return
	}
	trip.Client{Produce: produce, Read: read, Member: member}.Main()
}
