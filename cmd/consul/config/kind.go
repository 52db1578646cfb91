package config

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/actor-consul/consul/messages"
)

// Kind is the type of a key's value.
type Kind int

// The kinds, and the Go type of a value of each kind.
const (
	Bool          Kind = iota // bool
	Int                       // int
	Count                     // int, not negative
	Port                      // int, 1 to 65535, or -1 for none; 0 in a file or a flag means none, too
	Number                    // float64
	Text                      // string
	Secret                    // string that is never printed
	CommaList                 // string of comma-separated names; a file may also have a list
	Duration                  // time.Duration, not negative
	Texts                     // []string
	Ints                      // []int
	TextMap                   // map[string]string
	Durations                 // map[string]time.Duration
	Headers                   // map[string][]string
	Switches                  // map[string]bool
	Endpoints                 // map[string]Endpoint
	Services                  // []Service
	ServicePorts              // []ServicePort
	Checks                    // []Check
	Policies                  // []Policy
	Tokens                    // []Token
	KeyQuotas                 // []messages.KeyQuota
	ServiceQuotas             // []messages.ServiceQuota
	Object                    // map[string]any, as from encoding/json
	Objects                   // []map[string]any, as from encoding/json
	Any                       // any value, as from encoding/json
)

// noPort is the port that disables a listener.
const noPort = -1

// kindInfo describes a kind.
type kindInfo struct {
	name string                      // for the help of flags
	want string                      // for errors: "want ..."
	node nodeDecoder                 // decodes a value of a file
	text func(s string) (any, error) // decodes the value of a flag or a default; nil if only files can have such values

	// merge returns both values together. If own is true, older is the result of an earlier merge, which nobody else has, and
	// may be changed. nil: a newer value replaces the older one.
	merge func(older, newer any, own bool) any
}

// nodeDecoder decodes a value of a file into the kind's Go type. path is the name of the key as the file has it. The
// decoder returns errMismatch for a value of the wrong type, and reports errors inside of the value to d.
type nodeDecoder func(d *decoder, n *node, path string) (any, error)

// errMismatch is the error for a value of the wrong type.
var errMismatch = errors.New("wrong type of value")

// elementMismatch is the error for a value of the wrong type within a list or an object.
type elementMismatch struct {
	at    string // as in [1] or .name
	value *node
	want  string
}

// Error implements error. The decoder never shows it: it reports the fields.
func (e *elementMismatch) Error() string { return e.at + ": " + errMismatch.Error() }

const (
	wantText      = "a text"
	wantTextList  = "a list of strings"
	wantTexts     = "an object whose values are strings (as a flag: key:value)"
	wantDuration  = `a duration such as "10s"`
	wantDurations = `an object whose values are durations such as "10s"`
)

// info returns the description of the kind. It is a function and not a map, since a map would be an initialization cycle:
// services contain checks.
func (k Kind) info() kindInfo { //nolint:funlen // a table
	switch k {
	case Bool:
		return kindInfo{name: "bool", want: "true or false", node: fromNode(isA[bool]), text: fromText(strconv.ParseBool)}
	case Int:
		return kindInfo{name: "int", want: "a whole number", node: fromNode(wholeNumber), text: fromText(strconv.Atoi)}
	case Count:
		return kindInfo{name: "int", want: "a whole number", node: fromNode(wholeNumber, notNegative), text: fromText(strconv.Atoi, notNegative)}
	case Port:
		return kindInfo{name: "port", want: "a port number", node: fromNode(portNumber, isPort), text: fromText(portText, isPort)}
	case Number:
		return kindInfo{name: "number", want: "a number", node: fromNode(floatNumber), text: fromText(parseFloat)}
	case Text:
		return kindInfo{name: "string", want: wantText, node: fromNode(isA[string]), text: fromText(asText)}
	case Secret:
		return kindInfo{name: "secret", want: wantText, node: fromNode(isA[string]), text: fromText(asText)}
	case CommaList:
		return kindInfo{name: "string", want: "a comma-separated string or a list of strings", node: fromElements(commaList), text: fromText(asText)}
	case Duration:
		return kindInfo{name: "duration", want: wantDuration, node: fromNode(duration, notNegativeDuration), text: fromText(time.ParseDuration, notNegativeDuration)}
	case Texts:
		return kindInfo{name: "list of strings", want: wantTextList, node: fromElements(textList), text: fromText(oneText), merge: appendLists[string]}
	case Ints:
		return kindInfo{name: "list of ints", want: "a list of whole numbers", node: fromNode(wholeNumbers), merge: appendLists[int]}
	case TextMap:
		return kindInfo{name: "map of strings", want: wantTexts, node: fromElements(textMap), text: fromText(keyValue), merge: overlay[string]}
	case Durations:
		return kindInfo{name: "map of durations", want: wantDurations, node: fromElements(durationMap), merge: overlay[time.Duration]}
	case Headers:
		return kindInfo{name: "map of lists", want: "an object whose values are lists of strings", node: fromElements(headerMap), merge: overlay[[]string]}
	case Switches:
		return kindInfo{name: "map of bools", want: "an object whose values are true or false", node: fromElements(switchMap), merge: overlay[bool]}
	case Endpoints:
		return kindInfo{name: "map of addresses", want: "an object of addresses with ports", node: endpointsNode, merge: overlay[Endpoint]}
	case Services:
		return kindInfo{name: "list of services", want: "a service definition or a list of them", node: definitionsNode[Service], merge: appendLists[Service]}
	case ServicePorts:
		return kindInfo{name: "list of ports", want: "a list of ports with names", node: definitionsNode[ServicePort], merge: appendLists[ServicePort]}
	case Checks:
		return kindInfo{name: "list of checks", want: "a check definition or a list of them", node: definitionsNode[Check], merge: appendLists[Check]}
	case Policies:
		return kindInfo{name: "list of policies", want: "a policy or a list of them", node: definitionsNode[Policy], merge: appendLists[Policy]}
	case Tokens:
		return kindInfo{name: "list of tokens", want: "a token or a list of them", node: definitionsNode[Token], merge: appendLists[Token]}
	case KeyQuotas:
		return kindInfo{name: "list of quotas", want: "a quota or a list of them", node: quotasNode(keyQuota.plain), merge: appendLists[messages.KeyQuota]}
	case ServiceQuotas:
		return kindInfo{name: "list of quotas", want: "a quota or a list of them", node: quotasNode(serviceQuota.plain), merge: appendLists[messages.ServiceQuota]}
	case Object:
		return kindInfo{name: "object", want: "an object", node: fromNode(plainObject), merge: overlay[any]}
	case Objects:
		return kindInfo{name: "list of objects", want: "an object or a list of them", node: fromNode(plainObjects), merge: appendLists[map[string]any]}
	case Any:
		return kindInfo{name: "any", want: "anything", node: fromNode(plainValue), merge: mergeAny}
	}
	panic(fmt.Sprintf("config: unknown kind %d", k))
}

// String returns the kind's name for the help of flags.
func (k Kind) String() string { return k.info().name }

// appendLists appends newer to older. Unless it owns older, it does not write into its array, which other settings may share.
func appendLists[T any](older, newer any, own bool) any {
	o, n := older.([]T), newer.([]T)
	if !own {
		o = slices.Clip(o)
	}
	return append(o, n...)
}

// overlay merges two maps. Values of newer win.
func overlay[T any](older, newer any, own bool) any {
	o, n := older.(map[string]T), newer.(map[string]T)
	if o == nil {
		return n
	}
	if !own {
		o = maps.Clone(o)
	}
	maps.Copy(o, n)
	return o
}

func mergeAny(older, newer any, own bool) any {
	switch older.(type) {
	case []any:
		if _, ok := newer.([]any); ok {
			return appendLists[any](older, newer, own)
		}
	case map[string]any:
		if _, ok := newer.(map[string]any); ok {
			return overlay[any](older, newer, own)
		}
	}
	return newer
}
