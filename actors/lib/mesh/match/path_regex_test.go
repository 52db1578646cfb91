package match

import (
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"
)

func TestTargetRegexAgreesWithRewriting(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	some := func(most int, choices string) (text string) {
		all := strings.Fields(choices)
		for range random.IntN(most + 1) {
			text += all[random.IntN(len(all))]
		}
		return text
	}
	matched := 0
	for range 400 {
		regex := some(1, `^ (?i)`) + "/" + some(3, `a b / .* . [ab?]+ \pL [^\x00-/] (a|b/)* (?P<n>a?b) (a?){2} b{1,2} a{2,} [^a] a{0} (/|$) \? \b \B ^ $ |/a`)
		prefix, rewrite := "/"+some(2, "a b / ."), "/"+some(2, "a b A /")
		text, _, err := TargetRegex(regex, prefix, rewrite)
		if err != nil {
			if !strings.Contains(strings.ToLower(regex), `\b`) {
				t.Errorf("%s: %v", regex, err)
			}
			continue
		}
		path, target := regexp.MustCompile("^(?:"+regex+")$"), regexp.MustCompile("^(?:"+text+")$")
		for range 50 {
			rest, query := some(3, "a b A /"), some(1, "? ?a ?b/?")
			want := path.MatchString(rewrite + rest)
			if target.MatchString(prefix+rest+query) != want {
				t.Fatalf("%s after %s is rewritten to %s: %s must match %s: %t", regex, prefix, rewrite, text, prefix+rest+query, want)
			}
			if want {
				matched++
			}
		}
	}
	if matched < 500 {
		t.Errorf("only %d requests matched", matched)
	}
}

func TestTargetRegexIsBounded(t *testing.T) {
	if text, _, err := TargetRegex(`/(a*a?|a+b?)*(.*a){50}`, "/", "/"+strings.Repeat("a", 500)); err == nil {
		t.Errorf("no error, and %d bytes", len(text))
	}
}
