package identity

import (
	"errors"
	"net/url"
	"regexp"
	"testing"
)

func TestKeys(t *testing.T) {
	for pair, want := range map[[2]string]bool{
		{"web", "WEB"}: true, {"web", "db"}: false, {"k", "\u212a"}: true, {"i", "\u0130"}: true, {"s", "\u017f"}: false,
	} {
		if Equal(pair[0], pair[1]) != want || (KeyOf(pair[0]) == KeyOf(pair[1])) != want {
			t.Errorf("%q: want equal = %v", pair, want)
		}
	}
	if KeyOf("web") == (Service{"east", "web"}).Key() {
		t.Error("a peer's service has the key of a local one")
	}
}

func TestIDsRoundTrip(t *testing.T) {
	for text, id := range map[string]ID{
		"spiffe://td/ns/default/dc/a/svc/web":      Local("web").ID("td", "a"),
		"spiffe://td/ns/default/dc/a/svc/b%2Fc%3B": Local("b/c;").ID("td", "a"),
		"spiffe://td/agent/client/dc/a/id/n":       {KindClient, "td", "a", "n"},
		"spiffe://td/agent/server/dc/a":            {KindServer, "td", "a", ""},
		"spiffe://td/gateway/mesh/dc/a":            GatewayID("td", "a"),
	} {
		got, err := ParseID(id.URI())
		if id.String() != text || got != id || err != nil || IsGateway(id.URI()) != (id.Kind == KindGateway) {
			t.Errorf("%s: built %s, parsed %s, %v", text, id, got, err)
		}
		if !regexp.MustCompile("^" + id.Kind.Pattern("td", "[^/]+", "[^/]+") + "$").MatchString(text) {
			t.Errorf("%s does not match its pattern", text)
		}
	}
}

func TestInvalidServiceIDs(t *testing.T) {
	for text, foreign := range map[string]bool{
		"spiffe://x/ns/other/dc/a/svc/b":            true,
		"spiffe://x/ap/other/ns/default/dc/a/svc/b": true,
		"https://x/ns/default/dc/a/svc/b":           false,
		"spiffe:///ns/default/dc/a/svc/b":           false,
		"spiffe://x/ns/default/dc/a/svc/":           false,
		"spiffe://x/ns/default/dc//svc/b":           false,
		"spiffe://x/ns/default/dc/a/svc/b/c":        false,
		"spiffe://x/agent/client/dc/a/id/b":         false,
		"spiffe://x":                                false,
		"":                                          false,
	} {
		uri, err := url.Parse(text)
		if err != nil {
			t.Fatal(err)
		}
		got, err := ParseServiceID(uri)
		if got != (ID{}) || errors.As(err, new(*ForeignError)) != foreign || errors.Is(err, ErrNotService) == foreign {
			t.Errorf("%q is %+v, %v", text, got, err)
		}
	}
}

func TestNames(t *testing.T) {
	web, imported := Local("web"), Service{"east", "web"}
	for want, got := range map[string]string{
		"v1.web.default.a.internal.td":              web.SNI("v1", "a", "td"),
		"destination.x-y.web.default.a.internal.td": web.DestinationSNI("x.y", "a", "td"),
		"q.default.a.query.td":                      QuerySNI("q", "a", "td"),
		"web.default.default.east.external.td":      web.ExportedSNI("east", "td"),
		"web.default.east.external.td":              imported.ImportedCluster("td"),
		"web.default.default.external.east":         imported.TargetID("", ""),
		"v1.web.default.default.a":                  web.TargetID("v1", "a"),
		"server.a.peering.td":                       PeeringSNI("a", "td"),
		"web":                                       Unqualified(web.Qualified()),
		"v1":                                        web.Subset(web.SNI("v1", "a", "td")),
	} {
		if got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	if got := SplitSNI(web.SNI("v1", "a", "td")); got != (SNIParts{"v1.web.default.a", "internal", "td", "v1", "web", "default", "a"}) {
		t.Errorf("SplitSNI: %+v", got)
	}
	if datacenter, domain, ok := ParsePeeringSNI("server.a.peering.td.consul"); datacenter != "a" || domain != "td.consul" || !ok {
		t.Errorf("ParsePeeringSNI: %q, %q, %v", datacenter, domain, ok)
	}
}
