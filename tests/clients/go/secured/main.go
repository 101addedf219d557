// The suite `secured` of ../../README.md: secured CLIENT CA_FILE.
package main

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"strings"
	"time"

	"penstock/tests/clients/go/trip"
)

type attempt struct {
	bootstrap, mechanism, user, secret, topic, value string
	tls                                              *tls.Config
	step                                             string
}

func (a *attempt) hasCertificate() bool { return a.mechanism == "CERTIFICATE" }

type client struct {
	through func(context.Context, *attempt) (string, error) // produces a record and returns the value that it reads back
	kind    func(error) string                              // "authentication", "authorization", or "" for other errors
}

var clients = map[string]client{
	"franz-go": {throughFranz, kindOfFranz}, "sarama": {throughSarama, kindOfSarama}, "kafka-go": {throughKafkaGo, kindOfKafkaGo},
}

func parse(line string, authorities *x509.CertPool) *attempt {
	words := strings.Split(line, "\t")
	a := &attempt{bootstrap: words[0], mechanism: words[1], user: words[2], secret: words[3], topic: words[4],
		value: words[2] + " " + words[1], tls: &tls.Config{RootCAs: authorities}, step: "produce"}
	if a.hasCertificate() {
		certificate, err := tls.LoadX509KeyPair(a.secret, a.secret)
		trip.Check(err)
		a.tls.Certificates = []tls.Certificate{certificate}
	}
	return a
}

func main() {
	client := clients[os.Args[1]]
	pem, err := os.ReadFile(os.Args[2])
	trip.Check(err)
	authorities := x509.NewCertPool()
	authorities.AppendCertsFromPEM(pem)
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		a := parse(lines.Text(), authorities)
		ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
		read, err := client.through(ctx, a)
		cancel()
		switch {
		case err == nil && read == a.value:
			fmt.Println("ok")
		case err == nil:
			fmt.Printf("read %q\n", read)
		case client.kind(err) != "":
			fmt.Println(a.step, client.kind(err))
		default:
			fmt.Printf("%q\n", err.Error())
		}
	}
}
