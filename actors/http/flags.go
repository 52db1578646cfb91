package http

import (
	"fmt"
	"net/http"
	"strconv"
)

// flags are the parameters that are true or false. The value is the error for any other text, if Consul
// refuses it: clients match its texts. For the others, a read takes any other text for true, as Consul
// does: Python's urlencode makes ?recurse=None. A write refuses it with invalidFlag, because it could delete
// more than was meant.
var flags = map[string]func(text string, err error) error{
	"all":                     nil,
	"brief":                   nil,
	"cached":                  nil,
	"consistent":              nil,
	"explain":                 nil,
	"force":                   nil,
	"global":                  nil,
	"keep-join-token":         nil,
	"health":                  nil,
	"keys":                    nil,
	"leader":                  nil,
	"logjson":                 nil,
	"merge-central-config":    nil,
	"once":                    nil,
	"pretty":                  nil,
	"prune":                   nil,
	"raw":                     nil,
	"recurse":                 nil,
	"replace-embedded-checks": nil,
	"replace-existing-checks": nil,
	"reportstop":              nil,
	"showactor":               nil,
	"stale":                   nil,
	"timing":                  nil,
	"tree":                    nil,
	"values":                  nil,
	"wan":                     nil,

	"connect": func(_ string, err error) error { return fmt.Errorf("Error parsing 'connect' value: %w", err) },
	"enable": func(text string, _ error) error {
		return newError(http.StatusBadRequest, fmt.Sprintf("Invalid value for enable: %q", text))
	},
	"local-only": func(_ string, err error) error {
		return newError(http.StatusBadRequest, "Error parsing local-only: "+err.Error())
	},
	"not-critical": invalidFlag("not-critical"), // as strict as passing
	"passing":      func(string, error) error { return newError(http.StatusBadRequest, "Invalid value for ?passing") },
	"pem": func(string, error) error {
		return newError(http.StatusBadRequest, "The 'pem' query parameter must be a boolean value")
	},
	"series":  invalidFlag("series"),
	"failing": invalidFlag("failing"),
}

// flag reports whether a parameter of flags is true. Without a value it is true: ?recurse means
// ?recurse=true.
func (r *request) flag(name string) bool {
	if !r.has(name) {
		return false
	}
	if _, ok := flags[name]; !ok {
		panic("parameter " + name + " is missing in flags, so its value is not checked")
	}
	on, err := parseFlag(r.param(name))
	return on || err != nil // checkFlags has refused what must be true or false
}

func parseFlag(text string) (bool, error) {
	if text == "" {
		return true, nil
	}
	return strconv.ParseBool(text)
}

// checkFlags returns an error if a parameter that must be true or false is neither. It runs before the
// handler, so that a request with such a parameter changes nothing.
func (r *request) checkFlags() error {
	reads := r.Method == http.MethodGet || r.Method == http.MethodHead
	for name := range r.query {
		invalid, ok := flags[name]
		if !ok || reads && invalid == nil {
			continue
		}
		text := r.param(name)
		if _, err := parseFlag(text); err != nil {
			if invalid == nil {
				invalid = invalidFlag(name)
			}
			return invalid(text, err)
		}
	}
	return nil
}

func invalidFlag(name string) func(string, error) error {
	return func(text string, _ error) error {
		return newError(http.StatusBadRequest, fmt.Sprintf("Invalid value for ?%s: %q is not a boolean", name, text))
	}
}
