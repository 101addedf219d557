// The last sarama under Shopify's name, at its default protocol version (1.0.0): sarama BOOTSTRAP [TOPIC]
//
// With TOPIC it only prints two values from offset 0.
// It commits with OffsetCommit 1 and lists topics with DescribeConfigs 0.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strconv"

	"github.com/Shopify/sarama"
)

const topic, group = "sarama", "sarama-group"

func check(err error) {
	if err != nil {
		log.Panic(err)
	}
}

// reader expects the offsets from next up to end, and then leaves the group.
type reader struct {
	next, end int64
	leave     context.CancelFunc
}

func (r *reader) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (r *reader) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (r *reader) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	defer r.leave()
	for message := range claim.Messages() {
		if string(message.Value) != strconv.FormatInt(r.next, 10) {
			log.Panicf("read %s where %d was expected", message.Value, r.next)
		}
		session.MarkMessage(message, "")
		if r.next++; r.next == r.end {
			break
		}
	}
	return nil
}

func consume(brokers []string, config *sarama.Config, from, end int64) {
	member, err := sarama.NewConsumerGroup(brokers, group, config)
	check(err)
	ctx, leave := context.WithCancel(context.Background())
	handler := &reader{from, end, leave}
	for ctx.Err() == nil {
		check(member.Consume(ctx, []string{topic}, handler))
	}
	check(member.Close())
	if handler.next != end {
		log.Panicf("stopped at %d, not at %d", handler.next, end)
	}
}

// printTwo fails instead of resetting the offset.
func printTwo(brokers []string, name string) {
	consumer, err := sarama.NewConsumer(brokers, sarama.NewConfig())
	check(err)
	partition, err := consumer.ConsumePartition(name, 0, 0)
	check(err)
	for i := 0; i < 2; i++ {
		fmt.Printf("%s\n", (<-partition.Messages()).Value)
	}
}

func main() {
	if len(os.Args) > 2 {
		printTwo(os.Args[1:2], os.Args[2])
		return
	}
	brokers, retention := os.Args[1:2], "7200000"
	config := sarama.NewConfig()
	config.Producer.Return.Successes = true
	config.Consumer.Offsets.Initial = sarama.OffsetOldest

	admin, err := sarama.NewClusterAdmin(brokers, config)
	check(err)
	check(admin.CreateTopic(topic, &sarama.TopicDetail{NumPartitions: 1, ReplicationFactor: 1,
		ConfigEntries: map[string]*string{"retention.ms": &retention}}, false))
	producer, err := sarama.NewSyncProducer(brokers, config)
	check(err)
	for i := 0; i < 20; i++ {
		_, _, err = producer.SendMessage(&sarama.ProducerMessage{Topic: topic, Value: sarama.StringEncoder(strconv.Itoa(i))})
		check(err)
	}
	check(producer.Close())

	// The second member must start where the first one has committed.
	consume(brokers, config, 0, 12)
	consume(brokers, config, 12, 20)

	topics, err := admin.ListTopics()
	check(err)
	if entries := topics[topic].ConfigEntries; len(entries) != 1 || *entries["retention.ms"] != retention {
		log.Panicf("the topic's own settings are %v", entries)
	}
	check(admin.DeleteTopic(topic))
}
