package supervisor

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"
	"testing"
)

// A guess selects items by a value. If the management token can tell a right guess from a wrong one, an untrusted caller must not.
const (
	rightGuess = catalogMarker
	wrongGuess = "zq8-catalog"
)

// invalidFilter is in the error for a filter that does not compile.
const invalidFilter = "boolean expression"

// markedSelectors adds the selectors for all values with the marker in a JSON document: every suffix of their paths.
func markedSelectors(into map[string]bool, keys []string, value any) {
	switch value := value.(type) {
	case map[string]any:
		for key, field := range value {
			markedSelectors(into, append(slices.Clip(keys), key), field)
		}
	case []any:
		for _, item := range value {
			markedSelectors(into, keys, item)
		}
	case string:
		for i := range keys {
			if selector := strings.Join(keys[i:], "."); value == rightGuess && !strings.Contains(selector, "-") {
				into[selector] = true
			}
		}
	}
}

// guessFilters returns filter expressions with the placeholder GUESS, for every field in which a read shows the marker.
func (c *matrixCluster) guessFilters(t *testing.T, rows []matrixRow) (filters []string) {
	selectors := map[string]bool{}
	for _, row := range rows {
		var document any
		if row.expect == "reads" && strings.HasPrefix(row.entry, "GET ") && json.Unmarshal([]byte(c.manage(t, c.server, row.entry+row.rest, "").text), &document) == nil {
			markedSelectors(selectors, nil, document)
		}
	}
	for _, selector := range slices.Sorted(maps.Keys(selectors)) {
		if strings.HasSuffix(selector, "Tags") || strings.HasSuffix(selector, "Hosts") {
			filters = append(filters, `"GUESS" in `+selector)
		} else {
			filters = append(filters, selector+` == "GUESS"`)
		}
	}
	return filters
}

// guesser sends a read with a selection, which is a query string or JSON arguments. It returns all that the caller can observe.
type guesser func(selection, token string) string

func (c *matrixCluster) checkGuesses(t *testing.T, rows []matrixRow) {
	filters, effective := c.guessFilters(t, rows), 0
	for _, row := range rows {
		protocol, name := row.protocol()
		rest, body := c.expand(row.rest, false), c.expand(row.body, false)
		var guess guesser
		var selections []string
		var withFilter func(string) string
		switch {
		case row.expect == "reads" && protocol == "HTTP" && strings.HasPrefix(name, "GET "):
			selections = []string{"tag=GUESS", "node-meta=m:GUESS"}
			withFilter = func(f string) string { return "filter=" + url.QueryEscape(f) }
			guess = func(selection, token string) string {
				got := c.sendHTTP(t.Context(), c.server, withQuery(name+rest, selection), "", token)
				return fmt.Sprint(got.header.Get("X-Consul-Results-Filtered-By-ACLs"), " ", got.text)
			}
		case row.expect == "reads" && protocol == "RPC":
			selections = []string{
				`{"TagFilter":true,"ServiceTags":["GUESS"]}`, `{"NodeMetaFilters":{"m":"GUESS"}}`, `{"ServiceAddress":"GUESS"}`,
				`{"Query":{"Service":{"Tags":["GUESS"]}}}`, `{"Query":{"Service":{"ServiceMeta":{"m":"GUESS"}}}}`, `{"Query":{"Service":{"NodeMeta":{"m":"GUESS"}}}}`,
			}
			withFilter = func(f string) string { return fmt.Sprintf(`{"Filter":%q}`, f) }
			guess = func(selection, token string) string {
				return c.sendRPC(t.Context(), c.server, name, rpcArgs(t, name, token, body, selection)).text
			}
		default:
			continue
		}
		if strings.Contains(guess(withFilter("("), matrixManager), invalidFilter) {
			for _, f := range filters {
				selections = append(selections, withFilter(f))
			}
		}
		for _, selection := range selections {
			if guess.tells(selection, matrixManager) != "" {
				effective++
				c.checkGuess(t, row, guess, selection)
			}
		}
	}
	if t.Logf("%d selections work for the management token", effective); effective < 100 {
		t.Error("too few selections work, so this test shows little")
	}
}

func (c *matrixCluster) checkGuess(t *testing.T, row matrixRow, guess guesser, selection string) {
	for _, caller := range c.callers {
		if caller.readsCatalog || caller.upperCase {
			continue
		}
		if difference := guess.tells(selection, caller.token); difference != "" {
			t.Errorf("%s with %s tells %s whether a guess is right: %s", row, selection, caller.name, difference)
		}
	}
}

// tells returns how the responses to a right and a wrong guess differ, or "". A difference must repeat, because the cluster also
// changes by itself, and some responses are shuffled.
func (g guesser) tells(selection, token string) (difference string) {
	sorted := func(text string) []byte { return slices.Sorted(slices.Values([]byte(text))) }
	for range 4 {
		right := g(strings.ReplaceAll(selection, "GUESS", rightGuess), token)
		if strings.Contains(right, invalidFilter) {
			return ""
		}
		wrong := g(strings.ReplaceAll(selection, "GUESS", wrongGuess), token)
		if wrong = strings.ReplaceAll(wrong, wrongGuess, rightGuess); right == wrong || len(right) == len(wrong) && slices.Equal(sorted(right), sorted(wrong)) {
			return ""
		}
		difference = fmt.Sprintf("%.300q or %.300q", right, wrong)
	}
	return difference
}
