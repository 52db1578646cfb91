package endpoint

import (
	"bytes"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/hashicorp/go-bexpr/grammar"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
)

// TestParserAgreesWithLibrary has both parsers read random expressions, most of them invalid.
func TestParserAgreesWithLibrary(t *testing.T) {
	words := strings.Split("a == 1|b.c != `x y`|1 in d|Tags|\"v1\"|\"a/b\"|in|not in|is empty|is not nil|contains|not contains|matches|==|!=|1|-2.5|007|m[\"x y\"]|"+
		"m[ `x` ].0|not|not|and|or|and|or|(|)|( |)|\t|\n|is|,|\"/a/b\" ==|/|empty|and(|)or", "|")
	random := rand.New(rand.NewPCG(1, 2))
	valid := 0
	for range tier.Size(500, 2_000) {
		var b strings.Builder
		for range 1 + random.IntN(8) {
			b.WriteString(words[random.IntN(len(words))])
			if random.IntN(8) > 0 {
				b.WriteByte(' ')
			}
		}
		text := b.String()
		if strings.Count(text, "(") > 2 || strings.Contains(strings.Join(strings.Fields(text), " "), "not not") {
			continue // the library is slow, and drops what cancels out
		}
		want, wantErr := grammar.Parse("", []byte(text))
		if wantErr != nil && strings.Contains(wantErr.Error(), "Invalid selector") {
			continue // the library also keeps the errors of readings that it gives up, as in "not in in x"
		}
		got, err := parseFilter(text)
		if (err == nil) != (wantErr == nil) {
			t.Errorf("%q: err = %v, that of the library %v", text, err, wantErr)
		}
		if err != nil || wantErr != nil {
			continue
		}
		valid++
		var is, was bytes.Buffer
		got.ExpressionDump(&is, " ", 0)
		want.(grammar.Expression).ExpressionDump(&was, " ", 0)
		if is.String() != was.String() {
			t.Errorf("%q is read as\n%s, by the library as\n%s", text, &is, &was)
		}
	}
	if valid < tier.Size(5, 20) {
		t.Errorf("only %d expressions were valid", valid)
	}
}

func TestParsedComparisonsAreSharedAndBounded(t *testing.T) {
	if first := parseComparison("a == 1"); first == nil || parseComparison("a == 1") != first || parseComparison("a == 2") == first {
		t.Errorf("a comparison is parsed again, or mistaken for another: %+v", first)
	}
	long := "a == " + strings.Repeat("x", maxParsedLength)
	if parseComparison(long) == nil || parseComparison("a ==") != nil || parsedComparisons.Contains(long) || parsedComparisons.Contains("a ==") {
		t.Error("a long or invalid comparison has the wrong result, or is kept")
	}
}
