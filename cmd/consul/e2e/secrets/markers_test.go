package secrets

import (
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// markerPrefix begins each generated marker. Markers are UUIDs, because tokens must be.
const markerPrefix = "5ec4e700-0000-4000-8000-"

// markers holds a distinct value for each secret, so that a leak names its origin.
type markers struct {
	values   map[string]string
	entitled map[string]*regexp.Regexp // by secret: the sources that may show it
	needles  map[string][]string       // by value: see encodings
}

func newMarkers() *markers {
	return &markers{values: map[string]string{}, entitled: map[string]*regexp.Regexp{}, needles: map[string][]string{}}
}

// of returns the marker of a secret that no source may show.
func (m *markers) of(name string) string {
	if m.values[name] == "" {
		m.values[name] = fmt.Sprintf("%s%012d", markerPrefix, len(m.values))
	}
	return m.values[name]
}

// readable returns the marker of a secret that the sources matching a pattern may show.
func (m *markers) readable(name, sources string) string {
	m.entitled[name] = regexp.MustCompile(sources)
	return m.of(name)
}

// url returns an address with markers as the user name, the password and a query value.
func (m *markers) url(name, host, path string) string {
	return "http://" + m.of(name+" user") + ":" + m.of(name+" password") + "@" + host + path + "?key=" + m.of(name+" query")
}

// encodings returns the strings to search for a value: plain, percent-encoded, hexadecimal, and base64 at each alignment.
func encodings(value string) []string {
	var escaped strings.Builder
	for _, b := range []byte(value) {
		fmt.Fprintf(&escaped, "%%%02X", b)
	}
	inHex := hex.EncodeToString([]byte(value))
	all := []string{value, url.QueryEscape(value), url.PathEscape(value), escaped.String(), inHex, strings.ToUpper(inHex)}
	for skip := range 3 {
		aligned := value[skip:]
		aligned = aligned[:len(aligned)/3*3]
		all = append(all, base64.StdEncoding.EncodeToString([]byte(aligned)), base64.URLEncoding.EncodeToString([]byte(aligned)))
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// index returns the position of a value in any of its encodings, or -1.
func (m *markers) index(text, value string) int {
	if m.needles[value] == nil {
		m.needles[value] = encodings(value)
	}
	for _, needle := range m.needles[value] {
		if i := strings.Index(text, needle); i >= 0 {
			return i
		}
	}
	return -1
}

// leaks returns the secrets that a source shows without being entitled to, each with the surrounding text.
func (m *markers) leaks(source, text string) map[string]string {
	found := map[string]string{}
	anyMarker := m.index(text, markerPrefix) >= 0
	for name, value := range m.values {
		if !anyMarker && strings.HasPrefix(value, markerPrefix) {
			continue
		}
		if i := m.index(text, value); i >= 0 && (m.entitled[name] == nil || !m.entitled[name].MatchString(source)) {
			found[name] = text[max(0, i-100):min(len(text), i+60)]
		}
	}
	return found
}

// TestSearch is the positive control of the search.
func TestSearch(t *testing.T) {
	m := newMarkers()
	m.values["key"] = "PRIVATE KEY-----"
	for _, name := range []string{"key", "token"} {
		value := m.of(name)
		texts := []string{value, url.QueryEscape(value), hex.EncodeToString([]byte(value)), fmt.Sprintf("%X", value)}
		for _, user := range []string{"a:", "ab:", "abc:"} {
			texts = append(texts, base64.StdEncoding.EncodeToString([]byte(user+value+"!")), base64.RawURLEncoding.EncodeToString([]byte(user+value)))
		}
		for _, text := range texts {
			if found := m.leaks("log", "before "+text+" after"); found[name] == "" {
				t.Errorf("the %s is not found in %s", name, text)
			}
		}
	}
	text := m.readable("stored", "^reader ")
	if len(m.leaks("reader GET /", text)) != 0 || len(m.leaks("log", text)) != 1 || len(m.leaks("log", "nothing")) != 0 {
		t.Error("entitled sources are not told from others")
	}
}
