package main

import (
	"context"
	"errors"

	"github.com/IBM/sarama"
	"github.com/xdg-go/scram"
)

// sarama leaves the SCRAM implementation to the application.
type conversation struct {
	hash scram.HashGeneratorFcn
	*scram.ClientConversation
}

func (c *conversation) Begin(user, password, authzID string) error {
	client, err := c.hash.NewClient(user, password, authzID)
	if err == nil {
		c.ClientConversation = client.NewConversation()
	}
	return err
}

type token string

func (t token) Token() (*sarama.AccessToken, error) {
	return &sarama.AccessToken{Token: string(t)}, nil
}

func saramaConfig(a *attempt) *sarama.Config {
	config := sarama.NewConfig()
	config.Producer.Return.Successes = true
	config.Consumer.Return.Errors = true
	config.Net.TLS.Enable, config.Net.TLS.Config = true, a.tls
	if a.hasCertificate() {
		return config
	}
	config.Net.SASL.Enable = true
	config.Net.SASL.Mechanism = sarama.SASLMechanism(a.mechanism)
	config.Net.SASL.User, config.Net.SASL.Password = a.user, a.secret
	config.Net.SASL.TokenProvider = token(a.secret)
	config.Net.SASL.SCRAMClientGeneratorFunc = func() sarama.SCRAMClient {
		if a.mechanism == sarama.SASLTypeSCRAMSHA256 {
			return &conversation{hash: scram.SHA256}
		}
		return &conversation{hash: scram.SHA512}
	}
	return config
}

func throughSarama(ctx context.Context, a *attempt) (string, error) {
	client, err := sarama.NewClient([]string{a.bootstrap}, saramaConfig(a))
	if err != nil {
		return "", err
	}
	defer client.Close()
	producer, err := sarama.NewSyncProducerFromClient(client)
	if err != nil {
		return "", err
	}
	defer producer.Close()
	_, offset, err := producer.SendMessage(&sarama.ProducerMessage{Topic: a.topic, Value: sarama.StringEncoder(a.value)})
	if err != nil {
		return "", err
	}
	a.step = "consume"
	consumer, err := sarama.NewConsumerFromClient(client)
	if err != nil {
		return "", err
	}
	defer consumer.Close()
	partition, err := consumer.ConsumePartition(a.topic, 0, offset)
	if err != nil {
		return "", err
	}
	defer partition.AsyncClose()
	select {
	case message := <-partition.Messages():
		return string(message.Value), nil
	case err := <-partition.Errors():
		return "", err.Err
	case <-ctx.Done():
		return "", ctx.Err()
	}
}

func kindOfSarama(err error) string {
	switch {
	case errors.Is(err, sarama.ErrSASLAuthenticationFailed):
		return "authentication"
	case errors.Is(err, sarama.ErrTopicAuthorizationFailed):
		return "authorization"
	}
	return ""
}
