// Package trip holds the code that the Go clients share: the arguments and file formats of ../../README.md.
package trip

import (
	"bufio"
	"context"
	"encoding/hex"
	"fmt"
	"log"
	"os"
	"os/signal"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"
)

const timeout = 120 * time.Second

type Header struct {
	Name  string
	Value []byte
}

// Message has nil for a null key, value or header value.
type Message struct {
	Offset     int64
	Time       time.Time
	Key, Value []byte
	Headers    []Header
}

// Start is where reading begins: at Offset or, if Time is not zero, at the first message at or after Time.
type Start struct {
	Offset int64
	Time   time.Time
}

// Membership holds a group member's arguments. Instance is the group.instance.id, or empty for a dynamic member.
type Membership struct {
	Bootstrap, Topic, Group, Protocol, Instance string
	Session                                     time.Duration
	Out                                         *os.File
}

// Client adapts one client library. Produce also creates the topic, with one partition. Read passes each message to
// next until next returns false. Member consumes the topic in the group until the context is done, and then leaves.
type Client struct {
	Produce func(ctx context.Context, bootstrap, topic, run string, messages []Message)
	Read    func(ctx context.Context, bootstrap, topic string, start Start, next func(Message) bool)
	Member  func(ctx context.Context, as Membership)
}

func Check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func unhex(text string) []byte {
	if text == "-" {
		return nil
	}
	data, err := hex.DecodeString(text)
	Check(err)
	return data
}

func tohex(data []byte) string {
	if data == nil {
		return "-"
	}
	return hex.EncodeToString(data)
}

func number(text string) int64 {
	value, err := strconv.ParseInt(text, 10, 64)
	Check(err)
	return value
}

func parse(line string) Message {
	field := strings.Split(line, "\t")
	message := Message{Time: time.UnixMilli(number(field[0])), Key: unhex(field[1]), Value: unhex(field[2])}
	for _, pair := range strings.FieldsFunc(field[3], func(c rune) bool { return c == ',' }) {
		name, value, _ := strings.Cut(pair, "=")
		message.Headers = append(message.Headers, Header{string(unhex(name)), unhex(value)})
	}
	return message
}

func format(message Message) string {
	var pairs []string
	for _, header := range message.Headers {
		pairs = append(pairs, tohex([]byte(header.Name))+"="+tohex(header.Value))
	}
	return fmt.Sprintf("%d\t%d\t%s\t%s\t%s\n", message.Offset, message.Time.UnixMilli(), tohex(message.Key),
		tohex(message.Value), strings.Join(pairs, ","))
}

func (client Client) read(ctx context.Context, bootstrap, topic, out string, start Start, end int64) {
	file, err := os.Create(out)
	Check(err)
	writer := bufio.NewWriter(file)
	client.Read(ctx, bootstrap, topic, start, func(message Message) bool {
		_, err := writer.WriteString(format(message))
		Check(err)
		return message.Offset+1 < end
	})
	Check(writer.Flush())
	Check(file.Close())
}

// Main runs the mode that the command-line arguments select.
func (client Client) Main() {
	if os.Args[1] == "member" {
		ctx, cancel := signal.NotifyContext(context.Background(), syscall.SIGTERM)
		defer cancel()
		out, err := os.Create(os.Args[5])
		Check(err)
		session, instance := 6*time.Second, ""
		if os.Args[7] != "-" {
			session, instance = 120*time.Second, os.Args[7]
		}
		client.Member(ctx, Membership{Bootstrap: os.Args[2], Topic: os.Args[3], Group: os.Args[4], Protocol: os.Args[6],
			Instance: instance, Session: session, Out: out})
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	mode, bootstrap, out, prefix := os.Args[1], os.Args[2], os.Args[4], os.Args[7]
	fromOffset, fromTime := Start{Offset: number(os.Args[5])}, Start{Time: time.UnixMilli(number(os.Args[6]))}
	data, err := os.ReadFile(os.Args[3])
	Check(err)
	var messages []Message
	for _, line := range strings.Split(strings.TrimSuffix(string(data), "\n"), "\n") {
		messages = append(messages, parse(line))
	}
	end := int64(len(messages))
	for _, run := range os.Args[8:] {
		topic := prefix + "-" + run
		if mode != "consume" {
			client.Produce(ctx, bootstrap, topic, run, messages)
		}
		if mode != "produce" {
			client.read(ctx, bootstrap, topic, filepath.Join(out, run+".offset"), fromOffset, end)
			client.read(ctx, bootstrap, topic, filepath.Join(out, run+".time"), fromTime, end)
		}
	}
}
