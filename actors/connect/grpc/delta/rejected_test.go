package delta

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	discovery "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"

	"github.com/actor-consul/consul/actors/connect/grpc/envoy"
)

// TestOnlyTheRejectedListenerIsBlamed has a proxy reject every response that contains the listener "ab".
func TestOnlyTheRejectedListenerIsBlamed(t *testing.T) {
	for text, want := range map[string]int{
		"Error adding/updating listener(s) ab: unlike b: it is bad\n": 1,
		"Error adding/updating listener(s) ab: it is...(truncated)":   4,
		"Proto constraint validation failed":                          4,
	} {
		s := New()
		s.Offer(step{offer: map[envoy.Kind]string{envoy.Listener: "a@1 ab@1 b@1"}}.resources(), true)
		if _, err := s.Receive(step{kind: envoy.Listener}.request()); err != nil {
			t.Fatal(err)
		}
		var blamed []string
		responses := 0
		for r := s.Next(); r != nil && responses < 10; r = s.Next() {
			responses++
			reply := step{kind: envoy.Listener, nonce: r.GetNonce()}
			for _, resource := range r.GetResources() {
				if resource.GetName() == "ab" {
					reply.refuse = text
				}
			}
			if nack, _ := s.Receive(reply.request()); nack != nil {
				blamed = append(blamed, nack.Names...)
			}
		}
		if responses != want || !slices.Equal(blamed, []string{"ab"}) {
			t.Errorf("%q: %d responses, want %d; blamed %v", text, responses, want, blamed)
		}
		s.Offer(&envoy.Resources{Pending: []string{"a", "b"}}, false)
		if removed := s.Next().GetRemovedResources(); !slices.Equal(removed, []string{"ab"}) {
			t.Errorf("%q: a partial offer removes %v", text, removed)
		}
	}
}

// TestNACKLosesNoOtherResource rejects every response that contains one bad resource of 1,000, without naming it. The others must
// arrive, in a few responses.
func TestNACKLosesNoOtherResource(t *testing.T) {
	const count, bad, maxResponses = 1000, "r0617", 22
	var names []string
	for i := range count {
		names = append(names, fmt.Sprintf("r%04d", i))
	}
	for kind := range envoy.Kind(envoy.Kinds) {
		s := New()
		s.Offer(step{offer: map[envoy.Kind]string{kind: strings.Join(names, "@1 ") + "@1"}}.resources(), true)
		if _, err := s.Receive(step{kind: kind, subscribe: strings.Join(names, " ")}.request()); err != nil {
			t.Fatal(err)
		}
		var blamed []string
		applied := 0
		for range maxResponses {
			r := s.Next()
			reply := step{kind: kind, nonce: r.GetNonce()}
			if slices.ContainsFunc(r.GetResources(), func(r *discovery.Resource) bool { return r.GetName() == bad }) {
				reply.refuse = "Not supported field in StreamInfo"
			} else {
				applied += len(r.GetResources())
			}
			if nack, _ := s.Receive(reply.request()); nack != nil {
				blamed = append(blamed, nack.Names...)
			}
		}
		if applied != count-1 || !slices.Equal(blamed, []string{bad}) || s.Next() != nil {
			t.Errorf("%s: %d applied and %d blamed after %d responses", kindNames[kind], applied, len(blamed), maxResponses)
		}
	}
}
