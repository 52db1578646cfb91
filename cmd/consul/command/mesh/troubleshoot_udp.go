package mesh

import (
	"crypto/aes"
	"crypto/cipher"
	"encoding/base64"
	"encoding/json"
	"errors"
	"net"
	"os"
	"strings"
	"time"

	"github.com/actor-consul/consul/actors/lib/util/textfile"
	"github.com/actor-consul/consul/cmd/consul/cli"
)

const (
	dnsPort     = "8600"
	udpAttempts = 3
	udpTimeout  = time.Second // for each attempt

	// plainPing is a memberlist ping: the message type 0, and {"SeqNo": 1} in msgpack.
	plainPing = "\x00\x81\xa5SeqNo\x01"
	// dnsQuery requests the SOA record of "consul.".
	dnsQuery = "\x00\x01\x00\x00\x00\x01\x00\x00\x00\x00\x00\x00\x06consul\x00\x00\x06\x00\x01"
)

func isGossipPort(port string) bool { return port == "8301" || port == "8302" }

// gossipPing returns a packet that an agent acknowledges. keyFile is empty, or contains a gossip key or a keyring.
func gossipPing(keyFile string) ([]byte, error) {
	if keyFile == "" {
		return []byte(plainPing), nil
	}
	text, err := textfile.ReadCredential(keyFile)
	if err != nil {
		return nil, err
	}
	var keys []string
	if json.Unmarshal(text, &keys) != nil || len(keys) == 0 {
		keys = []string{strings.TrimSpace(string(text))}
	}
	key, decodeErr := base64.StdEncoding.DecodeString(keys[0])
	block, err := aes.NewCipher(key)
	if decodeErr != nil || err != nil {
		return nil, errors.New(`the file contains neither a key from "consul keygen" nor a keyring`)
	}
	gcm, err := cipher.NewGCMWithRandomNonce(block)
	if err != nil {
		return nil, err
	}
	const encryptionVersion = 1
	return gcm.Seal([]byte{encryptionVersion}, nil, []byte(plainPing), nil), nil
}

// probeUDP returns nil if a port responds to a gossip ping or a DNS query. A custom port gets both in turn.
func probeUDP(host, port string, ping []byte) error {
	conn, err := net.DialTimeout("udp", net.JoinHostPort(host, port), cli.DialTimeout)
	if err != nil {
		return err
	}
	defer conn.Close()
	for attempt := range udpAttempts {
		packet := ping
		if port == dnsPort || !isGossipPort(port) && attempt%2 == 1 {
			packet = []byte(dnsQuery)
		}
		_ = conn.SetReadDeadline(time.Now().Add(udpTimeout)) // it fails only on a closed connection
		if _, err = conn.Write(packet); err == nil {
			_, err = conn.Read(make([]byte, 1<<16))
		}
		if !errors.Is(err, os.ErrDeadlineExceeded) {
			break
		}
	}
	return err
}

// udpState describes the result of probeUDP. It avoids the words "open" and "closed", which scripts search for in the TCP results.
func udpState(err error, port string, keyed bool) string {
	switch {
	case err == nil:
		return "responds"
	case !errors.Is(err, os.ErrDeadlineExceeded):
		return "cannot be reached"
	case port == dnsPort:
		return "does not respond: a firewall may block it"
	case keyed:
		return "does not respond: a firewall blocks it, or the gossip key differs"
	default:
		return "does not respond: a firewall blocks it, or gossip is encrypted and the probe needs -gossip-key-file"
	}
}
