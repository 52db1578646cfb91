package cli

import (
	"flag"
	"fmt"
	"slices"
	"strings"
)

// Selectors lists the arguments that choose what a command acts on. An empty one usually comes from an unset shell variable. It would
// make the command act on everything, or on something else, so Parse rejects it.
type Selectors struct {
	Flags    []string
	Operands int // the number of leading operands
}

// CommandSelectors maps a command's name to its selectors. It omits those that the command itself checks.
var CommandSelectors = map[string]Selectors{
	"acl binding-rule create":       {Flags: []string{"selector"}},
	"acl binding-rule list":         {Flags: []string{"method"}},
	"acl binding-rule update":       {Flags: []string{"selector"}},
	"acl explain":                   {Flags: []string{"accessor"}},
	"acl policy create":             {Flags: []string{"valid-datacenter"}},
	"acl policy update":             {Flags: []string{"id", "valid-datacenter"}},
	"apply":                         {Flags: []string{"only"}, Operands: 1},
	"catalog nodes":                 {Flags: []string{"service"}},
	"catalog services":              {Flags: []string{"node"}},
	"connect expose":                {Flags: []string{"host"}},
	"connect redirect-traffic":      {Flags: []string{"netns", "proxy-id"}},
	"credentials init":              {Operands: 1},
	"diff":                          {Flags: []string{"only"}, Operands: 1},
	"event":                         {Flags: []string{"node", "service", "tag"}},
	"exec":                          {Flags: []string{"node", "service", "tag"}, Operands: 1},
	"export":                        {Flags: []string{"only"}, Operands: 1},
	"force-leave":                   {Operands: 1},
	"intention create":              {Operands: 2},
	"intention delete":              {Operands: 2},
	"join-token revoke":             {Operands: 1},
	"kv import":                     {Flags: []string{"prefix"}},
	"lock":                          {Operands: 2},
	"maint":                         {Flags: []string{"service"}},
	"operator feature set":          {Flags: []string{"cas"}},
	"operator raft transfer-leader": {Flags: []string{"id"}},
	"services deregister":           {Flags: []string{"node"}},
	"services register":             {Flags: []string{"id"}},
	"snapshot save":                 {Operands: 1},
	"watch":                         {Flags: []string{"filter", "name", "service", "state", "tag"}, Operands: 1},
}

// check returns an error if a selector was given, but is blank.
func (s Selectors) check(flags *flag.FlagSet, operands []string) error {
	for _, name := range s.Flags {
		if IsGiven(flags, name) && slices.ContainsFunc(valuesOf(flags.Lookup(name)), IsBlank) {
			return fmt.Errorf("-%s names nothing; check for an unset variable, or omit the flag", name)
		}
	}
	if i := slices.IndexFunc(operands[:min(s.Operands, len(operands))], IsBlank); i >= 0 {
		return fmt.Errorf("argument %d is %q, which names nothing; check for an unset variable", i+1, operands[i])
	}
	return nil
}

func valuesOf(f *flag.Flag) []string {
	if list, ok := f.Value.(*List); ok {
		return *list
	}
	return []string{f.Value.String()}
}

// IsBlank reports whether an argument has only spaces and slashes, as "$UNSET" and "$UNSET/" do.
func IsBlank(arg string) bool { return strings.Trim(arg, "/ \t\r\n") == "" }
