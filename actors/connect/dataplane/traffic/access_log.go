package traffic

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strings"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

// LogFormat formats access log lines.
type LogFormat struct {
	text   string // "": JSON
	fields map[string]any
}

// NewLogFormat returns the format that the settings describe.
func NewLogFormat(s *wire.AccessLogsConfig) (f LogFormat, err error) {
	f.fields = proxy.LogFields
	if s.JSONFormat != "" {
		f.fields = nil
		if err := json.Unmarshal([]byte(s.JSONFormat), &f.fields); err != nil {
			return f, fmt.Errorf("AccessLogs.JSONFormat: %w", err)
		}
	} else if s.TextFormat != "" {
		f.text = strings.TrimSuffix(s.TextFormat, "\n") + "\n"
	}
	return f, nil
}

// operator matches a command operator, such as %REQ(:METHOD)%. A length suffix is accepted but ignored.
var operator = regexp.MustCompile(`%([A-Z_]+)(?:\(([^)]*)\))?(?::[0-9]+)?%`)

// Line formats one line. value returns an operator's value, or nil.
func (f LogFormat) Line(value func(name, argument string) any) []byte {
	if f.text != "" {
		return []byte(filled(f.text, value))
	}
	line, _ := json.Marshal(filledObject(f.fields, value)) // it contains only strings and numbers
	return append(line, '\n')
}

func filledObject(fields map[string]any, value func(name, argument string) any) map[string]any {
	line := map[string]any{}
	for name, field := range fields {
		switch field := field.(type) {
		case string:
			if found := operator.FindStringSubmatch(field); found != nil && found[0] == field {
				line[name] = value(found[1], found[2])
			} else {
				line[name] = filled(field, value)
			}
		case map[string]any:
			line[name] = filledObject(field, value)
		default:
			line[name] = field
		}
	}
	return line
}

func filled(text string, value func(name, argument string) any) string {
	return operator.ReplaceAllStringFunc(text, func(found string) string {
		parts := operator.FindStringSubmatch(found)
		if v := value(parts[1], parts[2]); v != nil {
			return strings.NewReplacer("\n", " ", "\r", " ").Replace(fmt.Sprint(v)) // a client must not be able to inject lines
		}
		return "-"
	})
}
