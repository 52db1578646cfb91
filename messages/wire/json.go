package wire

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/actor-consul/consul/messages/keyname"
)

// MarshalJSON implements json.Marshaler. It writes durations as text and puts them
// first.
func (d HealthCheckDefinition) MarshalJSON() ([]byte, error) {
	if d.isZero() {
		return []byte("{}"), nil
	}
	type plain HealthCheckDefinition // without this method
	return json.Marshal(&struct {
		Interval                       string `json:",omitempty"`
		OutputMaxSize                  uint   `json:",omitempty"`
		Timeout                        string `json:",omitempty"`
		DeregisterCriticalServiceAfter string `json:",omitempty"`
		*plain
	}{
		Interval:                       durationText(d.Interval),
		OutputMaxSize:                  d.OutputMaxSize,
		Timeout:                        durationText(d.Timeout),
		DeregisterCriticalServiceAfter: durationText(d.DeregisterCriticalServiceAfter),
		plain:                          (*plain)(&d),
	})
}

func (d *HealthCheckDefinition) isZero() bool {
	return d.Header == nil && d.ScriptArgs == nil && d.HTTP == "" && d.TLSServerName == "" && !d.TLSSkipVerify &&
		d.Method == "" && d.Body == "" && !d.DisableRedirects && d.TCP == "" && !d.TCPUseTLS && d.UDP == "" &&
		d.H2PING == "" && d.OSService == "" && !d.H2PingUseTLS && d.Interval == 0 && d.OutputMaxSize == 0 &&
		d.Timeout == 0 && d.DeregisterCriticalServiceAfter == 0 && d.DockerContainerID == "" && d.Shell == "" &&
		d.GRPC == "" && !d.GRPCUseTLS && d.AliasNode == "" && d.AliasService == "" && d.TTL == 0 && d.SessionName == ""
}

func durationText(d time.Duration) string {
	if d == 0 {
		return ""
	}
	return d.String()
}

// flexDuration reads a duration from JSON, either text such as "10s" or a number of
// nanoseconds.
type flexDuration time.Duration

func (f *flexDuration) UnmarshalJSON(data []byte) error {
	if len(data) > 0 && data[0] == '"' {
		var text string
		if err := json.Unmarshal(data, &text); err != nil {
			return err
		}
		d, err := time.ParseDuration(text)
		*f = flexDuration(d)
		return err
	}
	var n float64
	if err := json.Unmarshal(data, &n); err != nil {
		return fmt.Errorf("a duration must be a string such as \"10s\" or a number of nanoseconds: %w", err)
	}
	*f = flexDuration(n)
	return nil
}

// UnmarshalJSON implements json.Unmarshaler. It accepts durations as text or
// nanoseconds, and keys in snake case.
func (d *HealthCheckDefinition) UnmarshalJSON(data []byte) error {
	type plain HealthCheckDefinition
	aux := struct {
		Interval                       *flexDuration
		Timeout                        *flexDuration
		DeregisterCriticalServiceAfter *flexDuration
		TTL                            *flexDuration
		*plain
	}{
		Interval:                       (*flexDuration)(&d.Interval),
		Timeout:                        (*flexDuration)(&d.Timeout),
		DeregisterCriticalServiceAfter: (*flexDuration)(&d.DeregisterCriticalServiceAfter),
		TTL:                            (*flexDuration)(&d.TTL),
		plain:                          (*plain)(d),
	}
	return unmarshalSnake(data, &aux)
}

// UnmarshalJSON implements json.Unmarshaler. It accepts durations as text or
// nanoseconds, and keys in snake case. The command may also be called args, or be a
// shell command called script, as before Consul 1.1. An HTTP/2 ping uses TLS unless
// H2PingUseTLS is false. CheckID may also be called ID.
func (c *CheckType) UnmarshalJSON(data []byte) error {
	type plain CheckType
	var pingTLS *bool
	aux := struct {
		Interval                       *flexDuration
		Timeout                        *flexDuration
		TTL                            *flexDuration
		DeregisterCriticalServiceAfter *flexDuration
		H2PingUseTLS                   **bool
		Args                           *[]string
		Script, ID                     string
		*plain
	}{
		Interval:                       (*flexDuration)(&c.Interval),
		Timeout:                        (*flexDuration)(&c.Timeout),
		TTL:                            (*flexDuration)(&c.TTL),
		DeregisterCriticalServiceAfter: (*flexDuration)(&c.DeregisterCriticalServiceAfter),
		H2PingUseTLS:                   &pingTLS,
		plain:                          (*plain)(c),
	}
	if err := unmarshalSnake(data, &aux); err != nil {
		return err
	}
	if c.CheckID = cmp.Or(c.CheckID, aux.ID); aux.ID != "" && aux.ID != c.CheckID {
		return fmt.Errorf("a check has both the ID %.64q and the CheckID %.64q; remove one of them", aux.ID, c.CheckID)
	}
	switch {
	case len(c.ScriptArgs) > 0:
	case aux.Args != nil:
		c.ScriptArgs = *aux.Args
	case aux.Script != "":
		c.ScriptArgs = ShellCommand(c.Shell, aux.Script)
	}
	c.H2PingUseTLS = c.H2PING != ""
	if pingTLS != nil {
		c.H2PingUseTLS = *pingTLS
	}
	return nil
}

// UnmarshalJSON implements json.Unmarshaler like that of CheckType.
func (d *CheckDefinition) UnmarshalJSON(data []byte) error {
	if err := json.Unmarshal(data, &d.CheckType); err != nil {
		return err
	}
	var own struct{ ServiceID, Token string }
	if err := unmarshalSnake(data, &own); err != nil {
		return err
	}
	d.ServiceID, d.Token = own.ServiceID, own.Token
	return nil
}

// UnmarshalJSON implements json.Unmarshaler. It accepts keys in snake case.
func (d *ServiceDefinition) UnmarshalJSON(data []byte) error {
	type plain ServiceDefinition
	return unmarshalSnake(data, (*plain)(d))
}

// lockDelayMinThreshold is the smallest number that is taken as nanoseconds. Smaller
// ones are seconds, since no client needs a lock delay of a few nanoseconds.
const lockDelayMinThreshold = 1000

// UnmarshalJSON implements json.Unmarshaler. It accepts LockDelay as text, as a
// number of nanoseconds, or as a small number of seconds, and keys in snake case.
func (s *Session) UnmarshalJSON(data []byte) error {
	type plain Session
	var delay *flexDuration
	aux := struct {
		LockDelay **flexDuration
		*plain
	}{LockDelay: &delay, plain: (*plain)(s)}
	if err := unmarshalSnake(data, &aux); err != nil {
		return err
	}
	if delay != nil {
		s.LockDelay = time.Duration(*delay)
		if s.LockDelay < lockDelayMinThreshold {
			s.LockDelay *= time.Second
		}
	}
	return nil
}

// UnmarshalJSON implements json.Unmarshaler. It accepts keys in snake case.
func (c *ServiceConnect) UnmarshalJSON(data []byte) error {
	type plain ServiceConnect
	return unmarshalSnake(data, (*plain)(c))
}

// UnmarshalJSON implements json.Unmarshaler. It accepts keys in snake case.
func (c *ConnectProxyConfig) UnmarshalJSON(data []byte) error {
	type plain ConnectProxyConfig
	return unmarshalSnake(data, (*plain)(c))
}

// UnmarshalJSON implements json.Unmarshaler. It accepts keys in snake case.
func (c *TransparentProxyConfig) UnmarshalJSON(data []byte) error {
	type plain TransparentProxyConfig
	return unmarshalSnake(data, (*plain)(c))
}

// UnmarshalJSON implements json.Unmarshaler. It accepts keys in snake case.
func (c *AccessLogsConfig) UnmarshalJSON(data []byte) error {
	type plain AccessLogsConfig
	return unmarshalSnake(data, (*plain)(c))
}

// UnmarshalJSON implements json.Unmarshaler. It accepts keys in snake case.
func (u *Upstream) UnmarshalJSON(data []byte) error {
	type plain Upstream
	return unmarshalSnake(data, (*plain)(u))
}

// UnmarshalJSON implements json.Unmarshaler. It accepts keys in snake case.
func (p *ExposePath) UnmarshalJSON(data []byte) error {
	type plain ExposePath
	return unmarshalSnake(data, (*plain)(p))
}

// unmarshalSnake reads a JSON object into out, and also accepts field names in snake
// case. Package json itself ignores the case of names. If both spellings of a name
// are present, the one without underscores wins.
func unmarshalSnake(data []byte, out any) error {
	if !bytes.ContainsRune(data, '_') && !bytes.ContainsRune(data, 'İ') { // package json folds all other characters as keyname does
		return json.Unmarshal(data, out)
	}
	var obj map[string]json.RawMessage
	if err := json.Unmarshal(data, &obj); err != nil || obj == nil {
		return err
	}
	for _, key := range slices.Sorted(maps.Keys(obj)) { // sorted, since two keys may name the same field
		if !strings.ContainsAny(key, "_İ") {
			continue
		}
		val := obj[key]
		delete(obj, key)
		name := keyname.Fold(key)
		if !hasFold(obj, name) {
			obj[name] = val
		}
	}
	flat, err := json.Marshal(obj)
	if err != nil {
		return err
	}
	return json.Unmarshal(flat, out)
}

// hasFold reports whether obj has the key name, ignoring case.
func hasFold(obj map[string]json.RawMessage, name string) bool {
	for key := range obj {
		if strings.EqualFold(key, name) {
			return true
		}
	}
	return false
}
