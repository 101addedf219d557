// sarama: see ../../README.md.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"time"

	"github.com/IBM/sarama"

	"penstock/tests/clients/go/trip"
)

var codecs = map[string]sarama.CompressionCodec{
	"plain": sarama.CompressionNone, "none": sarama.CompressionNone, "gzip": sarama.CompressionGZIP,
	"snappy": sarama.CompressionSnappy, "lz4": sarama.CompressionLZ4, "zstd": sarama.CompressionZSTD,
}

func newConfig() *sarama.Config {
	config := sarama.NewConfig()
	config.Version = sarama.MaxVersion
	config.Consumer.MaxWaitTime = 50 * time.Millisecond // closing waits for the last fetch
	return config
}

func bytes(data []byte) sarama.Encoder {
	if data == nil {
		return nil
	}
	return sarama.ByteEncoder(data)
}

func produce(_ context.Context, bootstrap, topic, run string, messages []trip.Message) {
	config := newConfig()
	config.Producer.Compression = codecs[run]
	config.Producer.Return.Successes = true
	if run != "plain" {
		config.Producer.Idempotent = true
		config.Producer.RequiredAcks = sarama.WaitForAll
		config.Net.MaxOpenRequests = 1
	}
	client, err := sarama.NewClient([]string{bootstrap}, config)
	trip.Check(err)
	defer client.Close()
	admin, err := sarama.NewClusterAdminFromClient(client)
	trip.Check(err)
	trip.Check(admin.CreateTopic(topic, &sarama.TopicDetail{NumPartitions: 1, ReplicationFactor: 1}, false))
	producer, err := sarama.NewSyncProducerFromClient(client)
	trip.Check(err)
	defer producer.Close()
	var sent []*sarama.ProducerMessage
	for _, message := range messages {
		record := &sarama.ProducerMessage{Topic: topic, Timestamp: message.Time, Key: bytes(message.Key),
			Value: bytes(message.Value)}
		for _, header := range message.Headers {
			record.Headers = append(record.Headers, sarama.RecordHeader{Key: []byte(header.Name), Value: header.Value})
		}
		sent = append(sent, record)
	}
	trip.Check(producer.SendMessages(sent))
}

func read(ctx context.Context, bootstrap, topic string, start trip.Start, next func(trip.Message) bool) {
	client, err := sarama.NewClient([]string{bootstrap}, newConfig())
	trip.Check(err)
	defer client.Close()
	from := start.Offset
	if !start.Time.IsZero() {
		from, err = client.GetOffset(topic, 0, start.Time.UnixMilli())
		trip.Check(err)
	}
	consumer, err := sarama.NewConsumerFromClient(client)
	trip.Check(err)
	defer consumer.Close()
	partition, err := consumer.ConsumePartition(topic, 0, from)
	trip.Check(err)
	defer partition.Close()
	for goesOn := true; goesOn; {
		select {
		case <-ctx.Done():
			log.Fatal(ctx.Err())
		case record := <-partition.Messages():
			message := trip.Message{Offset: record.Offset, Time: record.Timestamp, Key: record.Key, Value: record.Value}
			for _, header := range record.Headers {
				message.Headers = append(message.Headers, trip.Header{Name: string(header.Key), Value: header.Value})
			}
			goesOn = next(message)
		}
	}
}

type writer struct{ out *os.File }

func (writer) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (writer) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (w writer) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for record := range claim.Messages() {
		// A marked record is auto-committed soon, so it must be written to the output first.
		if _, err := fmt.Fprintf(w.out, "%d %d %s\n", record.Partition, record.Offset, record.Value); err != nil {
			return err
		}
		session.MarkMessage(record, "")
	}
	return nil
}

func member(stop context.Context, as trip.Membership) {
	config := newConfig()
	config.Consumer.Offsets.Initial = sarama.OffsetOldest
	config.Consumer.Offsets.AutoCommit.Interval = 100 * time.Millisecond
	config.Consumer.Group.Session.Timeout = as.Session
	config.Consumer.Group.InstanceId = as.Instance
	config.Consumer.Group.Heartbeat.Interval = 500 * time.Millisecond
	consumer, err := sarama.NewConsumerGroup([]string{as.Bootstrap}, as.Group, config)
	trip.Check(err)
	for stop.Err() == nil { // Consume ends with each generation
		if err := consumer.Consume(stop, []string{as.Topic}, writer{as.Out}); err != nil {
			log.Print("consume: ", err)
		}
	}
	trip.Check(consumer.Close())
}

func main() {
	trip.Client{Produce: produce, Read: read, Member: member}.Main()
}
