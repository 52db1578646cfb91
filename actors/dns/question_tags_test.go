package dns

import (
	"context"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

var withMultipleTags = newSettings(messages.DNSConfig{MultipleTags: true})

// TestTagsKeepExistingNames compares the parser with and without enable_multiple_tags on names that are built from every keyword.
func TestTagsKeepExistingNames(t *testing.T) {
	words := []string{"tag", "tag", "tag", "service", "service", "port", "dc", "peer", "web", "v1", "dc2", "_web", "_tcp", "_", `a\.b`, `\000`, "0a000001"}
	for word := range kinds {
		words = append(words, word)
	}
	slices.Sort(words)
	rng, off := rand.New(rand.NewPCG(1, 2)), newSettings(defaults())
	existing, added := 0, 0
	for range tier.Size(30_000, 300_000) {
		labels := make([]string, rng.IntN(10))
		for i := range labels {
			labels[i] = words[rng.IntN(len(words))]
		}
		before, after := parse(labels), withMultipleTags.parse(labels)
		switch {
		case off.parse(labels) != before:
			t.Fatalf("%q has changed although the option is off", labels)
		case slices.Equal(labels, []string{"tag"}):
			if before.kind != kindEmpty || after.kind != kindEmpty {
				t.Fatalf("%q was %+v and is %+v, want a name without records", labels, before, after)
			}
		case before.kind != kindInvalid:
			if existing++; after != before {
				t.Fatalf("%q was %+v and is %+v", labels, before, after)
			}
		case after.kind == kindService:
			added++
		case after.kind != kindInvalid && after.kind != kindEmpty:
			t.Fatalf("%q was invalid and is %+v", labels, after)
		}
	}
	if existing < tier.Size(10_000, 100_000) || added < tier.Size(50, 500) {
		t.Errorf("compared only %d existing and %d new names", existing, added)
	}
}

// TestTagsRoundTrip builds names from their parts. Each must parse to those parts, and resolvers that minimize names must find its parents.
func TestTagsRoundTrip(t *testing.T) {
	rng := rand.New(rand.NewPCG(3, 4))
	pick := func(from ...string) string { return from[rng.IntN(len(from))] }
	for range 20_000 {
		front := pick("web.service", "v1.2.web.service", "_web._tcp.service", "_web._v1.service", "service.service", "tag.tag.service")
		back := pick("", ".metrics.port") + pick("", ".dc2", ".dc2.dc", ".west.peer")
		back = pick(back, back, ".node.port.dc2")
		want := parse(strings.Split(front+back, "."))
		tags, name := want.appendTags(nil), front
		for n := 1 + rng.IntN(3); n > 0; n-- {
			tag := pick("primary", "v1.2.3", "dc", "peer")
			if n > 1 || back != "" {
				tag = pick(tag, "node", "service", "port", "_x")
			}
			tags, name = append(tags, tag), name+"."+tag+".tag"
		}
		labels := strings.Split(name+back, ".")
		got := withMultipleTags.parse(labels)
		if want.moreTags = got.moreTags; got != want || !slices.Equal(got.appendTags(nil), tags) {
			t.Fatalf("%s%s is %+v, want %+v with the tags %q", name, back, got, want, tags)
		}
		for i := strings.Count(front, "."); i < len(labels)-strings.Count(back, "."); i++ {
			if parent := withMultipleTags.parse(labels[i:]); parent.kind == kindInvalid {
				t.Fatalf("%q, a parent of %s%s, does not exist", labels[i:], name, back)
			}
		}
	}
}

func TestMultipleTags(t *testing.T) {
	s := newFixture(t, func(cfg *Config) {
		cfg.DNS.MultipleTags, cfg.Limits = true, DefaultLimits()
		cfg.Remote = &RemoteCatalog{Instances: func(_ context.Context, args *wire.ServiceSpecificRequest) (wire.CheckServiceNodes, error) {
			if !args.TagFilter || !slices.Equal(args.ServiceTags, []string{"a", "b.c"}) {
				return nil, nil
			}
			return wire.CheckServiceNodes{{Node: &wire.Node{Node: "far", Address: "10.2.0.1"}, Service: &wire.NodeService{Service: "web"}}}, nil
		}}
	})
	h := s.put(t, node("n", "10.0.0.9"),
		service("n", "web", 1, withAddress("10.0.0.1"), withTags("v1.2", "Primary")),
		service("n", "web", 2, withAddress("10.0.0.2"), withTags("v1.2")),
		service("n", "web", 3, withAddress("10.0.0.3"), withTags("v1", "2", "primary")),
		service("n", "alias", 4, withAddress("web.service.v1.2.tag.primary.tag.consul")),
	).handler(t)
	for name, want := range map[string]string{
		"web.service.v1.2.tag.primary.tag":     "NOERROR 0 10.0.0.1",
		"v1.2.web.service.PRIMARY.tag.dc1":     "NOERROR 0 10.0.0.1",
		"web.service.v1.tag.2.tag":             "NOERROR 0 10.0.0.3",
		"v1.2.web.service":                     "NOERROR 0 10.0.0.1 10.0.0.2",
		"web.service.v1.tag.v1.2.tag":          "NXDOMAIN 0",
		"alias.service":                        "NOERROR 1 10.0.0.1",
		"web.service.a.tag.b.c.tag.dc2":        "NOERROR 0 10.2.0.1",
		"a.web.service.b.c.tag.west.peer":      "NOERROR 0 10.2.0.1",
		"web.service.a.tag.other.tag.dc2":      "NXDOMAIN 0",
		"service.v1.2.tag.primary.tag":         "NOERROR 0",
		"tag":                                  "NOERROR 0",
		"web.service.primary.tag.missing.port": "NXDOMAIN 0",
	} {
		if got := summarizeChain(respondTo(h, name+".consul.", dns.TypeA)); got != want {
			t.Errorf("%s: %s, want %s", name, got, want)
		}
	}
}
