package cli

import (
	"errors"
	"flag"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/lazyregexp"
)

// Choice is the value of a flag that accepts a few words, in upper or lower case.
type Choice struct {
	Word    string // lower case
	Options []string
}

// String implements flag.Value. The flag package also calls it on the zero value.
func (c *Choice) String() string { return c.Word }

// Set implements flag.Value.
func (c *Choice) Set(word string) error {
	word = strings.ToLower(word)
	if !slices.Contains(c.Options, word) {
		return fmt.Errorf("must be one of %s", strings.Join(c.Options, ", "))
	}
	c.Word = word
	return nil
}

// Pattern is the value of a flag that takes a regular expression. The zero pattern
// matches everything.
type Pattern struct {
	Re *regexp.Regexp
}

// String implements flag.Value.
func (p *Pattern) String() string {
	if p.Re == nil {
		return ""
	}
	return p.Re.String()
}

// Set implements flag.Value.
func (p *Pattern) Set(text string) error {
	re, err := regexp.Compile(text)
	if err != nil {
		return err
	}
	p.Re = re
	return nil
}

// Matches reports whether the expression is found in s.
func (p *Pattern) Matches(s string) bool { return p.Re == nil || p.Re.MatchString(s) }

// List is the value of a flag that can be repeated.
type List []string

// String implements flag.Value.
func (l *List) String() string { return strings.Join(*l, ",") }

// Set implements flag.Value.
func (l *List) Set(word string) error {
	*l = append(*l, word)
	return nil
}

// Pairs is the value of a flag that takes key=value and can be repeated.
type Pairs map[string]string

// String implements flag.Value.
func (p *Pairs) String() string { return JoinPairs(*p, ",") }

// Set implements flag.Value.
func (p *Pairs) Set(word string) error {
	key, value, ok := strings.Cut(word, "=")
	if !ok || key == "" {
		return errors.New("must be KEY=VALUE")
	}
	if *p == nil {
		*p = Pairs{}
	}
	(*p)[key] = value
	return nil
}

// JoinPairs formats a map as key=value pairs, sorted by key.
func JoinPairs(m map[string]string, separator string) string {
	words := make([]string, 0, len(m))
	for _, key := range slices.Sorted(maps.Keys(m)) {
		words = append(words, key+"="+m[key])
	}
	return strings.Join(words, separator)
}

// IsGiven reports whether the command line has the flag, also with an empty value.
func IsGiven(flags *flag.FlagSet, name string) bool {
	found := false
	flags.Visit(func(f *flag.Flag) { found = found || f.Name == name })
	return found
}

// CheckModifyIndex returns an error if a write has -modify-index, but would not check it. A wrapper may pass -cas=false -modify-index=0.
func CheckModifyIndex(flags *flag.FlagSet, cas bool, index uint64) error {
	if !cas && (index != 0 || IsGiven(flags, "modify-index") && !IsGiven(flags, "cas")) {
		return errors.New("-modify-index needs -cas; without it, the write would not check the index")
	}
	return nil
}

// onlyDefault is the value of -namespace or -partition, and holds the flag's name. It accepts only the default.
type onlyDefault string

// String implements flag.Value.
func (onlyDefault) String() string { return "" }

// Set implements flag.Value.
func (o onlyDefault) Set(word string) error {
	if !identity.IsDefault(word) {
		return fmt.Errorf("%ss are a Consul Enterprise feature", string(o))
	}
	return nil
}

// unparsedFlag matches the flag package's error for a malformed number or duration. The groups are a number of days, and the flag's name.
var unparsedFlag = lazyregexp.New(`^invalid value "(?:(\d{1,5})d|.*)" for flag -(\S+): parse error$`)

// explainDuration adds the expected format to the error of a duration flag. It returns other errors unchanged.
func explainDuration(flags *flag.FlagSet, err error) error {
	match := unparsedFlag().FindStringSubmatch(err.Error())
	if match == nil || !isDuration(flags.Lookup(match[2])) {
		return err
	}
	if days, notDays := strconv.Atoi(match[1]); notDays == nil {
		return fmt.Errorf("%w; the largest unit is hours, so use %dh", err, 24*days)
	}
	return fmt.Errorf("%w; use a duration such as 30s, 15m or 24h", err)
}

func isDuration(f *flag.Flag) bool {
	if f == nil {
		return false
	}
	value, ok := f.Value.(flag.Getter)
	if ok {
		_, ok = value.Get().(time.Duration)
	}
	return ok
}
