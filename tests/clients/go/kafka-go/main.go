// kafka-go: see ../../README.md.
package main

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"os"
	"time"

	"github.com/segmentio/kafka-go"

	"penstock/tests/clients/go/trip"
)

var codecs = map[string]kafka.Compression{
	"gzip": kafka.Gzip, "snappy": kafka.Snappy, "lz4": kafka.Lz4, "zstd": kafka.Zstd,
}

func produce(ctx context.Context, bootstrap, topic, run string, messages []trip.Message) {
	client := &kafka.Client{Addr: kafka.TCP(bootstrap)}
	created, err := client.CreateTopics(ctx, &kafka.CreateTopicsRequest{
		Topics: []kafka.TopicConfig{{Topic: topic, NumPartitions: 1, ReplicationFactor: 1}}})
	trip.Check(err)
	trip.Check(created.Errors[topic])
	writer := &kafka.Writer{Addr: client.Addr, Topic: topic, Compression: codecs[run], RequiredAcks: kafka.RequireAll,
		BatchTimeout: 10 * time.Millisecond}
	var sent []kafka.Message
	for _, message := range messages {
		record := kafka.Message{Time: message.Time, Key: message.Key, Value: message.Value}
		for _, header := range message.Headers {
			record.Headers = append(record.Headers, kafka.Header{Key: header.Name, Value: header.Value})
		}
		sent = append(sent, record)
	}
	trip.Check(writer.WriteMessages(ctx, sent...))
	trip.Check(writer.Close())
}

func offsetAt(ctx context.Context, client *kafka.Client, topic string, at time.Time) int64 {
	response, err := client.ListOffsets(ctx, &kafka.ListOffsetsRequest{
		Topics: map[string][]kafka.OffsetRequest{topic: {kafka.TimeOffsetOf(0, at)}}})
	trip.Check(err)
	trip.Check(response.Topics[topic][0].Error)
	for offset := range response.Topics[topic][0].Offsets {
		return offset
	}
	log.Fatal("no offset at ", at)
	return -1
}

// read uses Client.Fetch, because kafka.Reader does not distinguish null from empty bytes.
func read(ctx context.Context, bootstrap, topic string, start trip.Start, next func(trip.Message) bool) {
	client := &kafka.Client{Addr: kafka.TCP(bootstrap)}
	from := start.Offset
	if !start.Time.IsZero() {
		from = offsetAt(ctx, client, topic, start.Time)
	}
	for {
		response, err := client.Fetch(ctx, &kafka.FetchRequest{Topic: topic, Offset: from, MinBytes: 1, MaxBytes: 4 << 20,
			MaxWait: time.Second})
		trip.Check(err)
		trip.Check(response.Error)
		for {
			record, err := response.Records.ReadRecord()
			if errors.Is(err, io.EOF) {
				break
			}
			trip.Check(err)
			message := trip.Message{Offset: record.Offset, Time: record.Time}
			message.Key, err = kafka.ReadAll(record.Key)
			trip.Check(err)
			message.Value, err = kafka.ReadAll(record.Value)
			trip.Check(err)
			for _, header := range record.Headers {
				message.Headers = append(message.Headers, trip.Header{Name: header.Key, Value: header.Value})
			}
			if record.Offset < from { // the batch begins earlier
				continue
			}
			if !next(message) {
				return
			}
			from = record.Offset + 1
		}
	}
}

// Reads a partition until the generation ends.
func readPartition(ctx context.Context, generation *kafka.Generation, config kafka.ReaderConfig, from int64, out *os.File) {
	reader := kafka.NewReader(config)
	defer reader.Close()
	trip.Check(reader.SetOffset(from))
	for {
		record, err := reader.ReadMessage(ctx)
		if err != nil {
			return
		}
		// The output must show every record whose offset is committed.
		_, err = fmt.Fprintf(out, "%d %d %s\n", record.Partition, record.Offset, record.Value)
		trip.Check(err)
		offsets := map[string]map[int]int64{config.Topic: {record.Partition: record.Offset + 1}}
		if err := generation.CommitOffsets(offsets); err != nil {
			log.Print("commit: ", err) // the group is rebalancing: the next owner reads this record again
			return
		}
	}
}

func member(stop context.Context, as trip.Membership) {
	consumer, err := kafka.NewConsumerGroup(kafka.ConsumerGroupConfig{ID: as.Group, Brokers: []string{as.Bootstrap},
		Topics: []string{as.Topic}, StartOffset: kafka.FirstOffset, SessionTimeout: as.Session,
		HeartbeatInterval: 500 * time.Millisecond, JoinGroupBackoff: 100 * time.Millisecond})
	trip.Check(err)
	for stop.Err() == nil {
		generation, err := consumer.Next(stop)
		if err != nil {
			log.Print("next generation: ", err)
			continue
		}
		for _, assigned := range generation.Assignments[as.Topic] {
			config := kafka.ReaderConfig{Brokers: []string{as.Bootstrap}, Topic: as.Topic, Partition: assigned.ID, MinBytes: 1,
				MaxBytes: 1 << 20, MaxWait: 50 * time.Millisecond}
			generation.Start(func(ctx context.Context) {
				readPartition(ctx, generation, config, assigned.Offset, as.Out)
			})
		}
	}
	trip.Check(consumer.Close())
}

// write produces the lines KEY<tab>VALUE of the standard input, and fails if one is not acknowledged.
func write(bootstrap, topic string) {
	writer := &kafka.Writer{Addr: kafka.TCP(bootstrap), Topic: topic, RequiredAcks: kafka.RequireAll, BatchSize: 1,
		WriteTimeout: time.Minute}
	lines := bufio.NewScanner(os.Stdin)
	for lines.Scan() {
		key, value, _ := bytes.Cut(lines.Bytes(), []byte("\t"))
		trip.Check(writer.WriteMessages(context.Background(), kafka.Message{Key: key, Value: value}))
	}
	trip.Check(lines.Err())
	trip.Check(writer.Close())
}

func main() {
	if os.Args[1] == "write" {
		write(os.Args[2], os.Args[3])
		return
	}
	trip.Client{Produce: produce, Read: read, Member: member}.Main()
}
