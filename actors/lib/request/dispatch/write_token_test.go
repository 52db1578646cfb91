package dispatch_test

import (
	"bytes"
	"testing"

	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

func TestCatalogEntriesHaveNoToken(t *testing.T) {
	const secret = "the secret of the writer"
	s := newServer(t)
	s.lead()
	entries := make(chan []byte, 1)
	s.held = func(msg *messages.ApplyEntry) {
		entries <- msg.Entry
		msg.Answer(messages.Applied{})
	}
	for m, args := range map[endpoint.Method]wire.Request{
		&endpoint.Register:   &wire.RegisterRequest{Node: "n", Address: "10.0.0.1"},
		&endpoint.Deregister: &wire.DeregisterRequest{Node: "n"},
	} {
		if err := s.inv.As(acl.Token(secret)).Invoke(t.Context(), m, args, m.NewReply()); err != nil {
			t.Fatal(err)
		}
		if entry := <-entries; bytes.Contains(entry, []byte(secret)) || args.TokenSecret() != secret {
			t.Errorf("%s: the entry is %q, and the request has the token %q", m.Name(), entry, args.TokenSecret())
		}
	}
}
