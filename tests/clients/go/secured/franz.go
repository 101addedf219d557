package main

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

func throughFranz(ctx context.Context, a *attempt) (string, error) {
	mechanisms := map[string]sasl.Mechanism{
		"PLAIN":         plain.Auth{User: a.user, Pass: a.secret}.AsMechanism(),
		"SCRAM-SHA-256": scram.Auth{User: a.user, Pass: a.secret}.AsSha256Mechanism(),
		"SCRAM-SHA-512": scram.Auth{User: a.user, Pass: a.secret}.AsSha512Mechanism(),
		"OAUTHBEARER":   oauth.Auth{Token: a.secret}.AsMechanism(),
	}
	options := []kgo.Opt{kgo.SeedBrokers(a.bootstrap), kgo.DialTLSConfig(a.tls)}
	if !a.hasCertificate() {
		options = append(options, kgo.SASL(mechanisms[a.mechanism]))
	}
	producer, err := kgo.NewClient(options...)
	if err != nil {
		return "", err
	}
	defer producer.Close()
	if err := producer.Ping(ctx); err != nil { // a produce call would keep retrying the authentication
		return "", err
	}
	sent, err := producer.ProduceSync(ctx, &kgo.Record{Topic: a.topic, Value: []byte(a.value)}).First()
	if err != nil {
		return "", err
	}
	a.step = "consume"
	consumer, err := kgo.NewClient(append(options, kgo.ConsumePartitions(
		map[string]map[int32]kgo.Offset{a.topic: {0: kgo.NewOffset().At(sent.Offset)}}))...)
	if err != nil {
		return "", err
	}
	defer consumer.Close()
	fetches := consumer.PollFetches(ctx)
	if err := fetches.Err(); err != nil {
		return "", err
	}
	return string(fetches.Records()[0].Value), nil
}

func kindOfFranz(err error) string {
	switch {
	case errors.Is(err, kerr.SaslAuthenticationFailed):
		return "authentication"
	case errors.Is(err, kerr.TopicAuthorizationFailed):
		return "authorization"
	}
	return ""
}
