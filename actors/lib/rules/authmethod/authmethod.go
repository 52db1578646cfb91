// Package authmethod turns the proof of a login into an identity, as an auth method of access control
// is configured.
//
//	invoke ──Parse(method)──▶ JWT ──Verify(token, keys)──▶ Identity
//	                          OIDC ──VerifyIDToken(token, keys)──▶ claims; UserIdentity ──▶ Identity
//	                          Kubernetes ──Identity(review)──▶ Identity
//	                          AWS ──Login(token)──▶ requests; Identity(answers)──▶ Identity
//	endpoint ──binding rules(Identity)──▶ the rights of the new token
//
// The package is pure. It does not fetch the keys of an issuer, and asks no API of Kubernetes:
// actors/lib/request/dispatch does that.
package authmethod

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/actor-consul/consul/messages/wire"
)

// Types are the types of auth methods.
var Types = []string{TypeAWS, TypeJWT, TypeKubernetes, TypeOIDC}

// The values of wire.ACLAuthMethod.Type.
const (
	TypeJWT        = "jwt"
	TypeOIDC       = "oidc"
	TypeKubernetes = "kubernetes"
	TypeAWS        = "aws-iam"
)

// Identity is who logs in.
type Identity struct {
	// Fields is a struct that the selectors of binding rules look into. A value that the proof lacks is a missing key of
	// a map, or a nil pointer. It is never empty instead, because nobody has vouched for that.
	Fields any
	// Variables are what names in binding rules may contain, without the missing values.
	Variables map[string]string
	// Unreadable maps a field, such as "list.groups", to the reason why its claim could not be read. The user may or may not have it.
	Unreadable map[string]string
	// Absent lists the mapped claims that the issuer did not send.
	Absent []string
}

// ExplainUnreadable says which fields could not be read, and why. It reveals no claim values.
func (id *Identity) ExplainUnreadable() string {
	fields := map[string][]string{}
	for _, field := range slices.Sorted(maps.Keys(id.Unreadable)) {
		reason := id.Unreadable[field]
		fields[reason] = append(fields[reason], field)
	}
	var parts []string
	for _, reason := range slices.Sorted(maps.Keys(fields)) {
		parts = append(parts, "cannot read "+strings.Join(fields[reason], ", ")+": "+reason)
	}
	return strings.Join(parts, "; ")
}

// Method is the configuration of an auth method: a *JWT, an *OIDC, a *Kubernetes or an *AWS.
type Method interface {
	// Blank returns an identity that has all fields and variables, without their values.
	Blank() *Identity
	check() error
}

// Parse returns the configuration of an auth method, or an error that says what is wrong with it.
func Parse(m *wire.ACLAuthMethod) (Method, error) {
	var config Method
	switch m.Type {
	case TypeJWT:
		config = new(JWT)
	case TypeOIDC:
		config = new(OIDC)
	case TypeKubernetes:
		config = new(Kubernetes)
	case TypeAWS:
		config = new(AWS)
	default:
		return nil, fmt.Errorf("Type should be one of: %v", Types)
	}
	text, err := json.Marshal(UsedConfig(m))
	if err != nil {
		return nil, fmt.Errorf("error decoding config: %w", err)
	}
	in := json.NewDecoder(bytes.NewReader(text))
	in.DisallowUnknownFields()
	if err := in.Decode(config); err != nil {
		return nil, fmt.Errorf("error decoding config: %w", err)
	}
	return config, config.check()
}

// UsedConfig returns the configuration of a jwt or oidc auth method without the keys that are both unsupported and empty. Consul's Go
// client always sends every key of both types, and gains keys with new releases. Other types' configurations are returned unchanged.
func UsedConfig(m *wire.ACLAuthMethod) map[string]any {
	fields, ok := map[string]reflect.Type{TypeJWT: reflect.TypeFor[JWT](), TypeOIDC: reflect.TypeFor[OIDC]()}[m.Type]
	if !ok {
		return m.Config
	}
	used := maps.Clone(m.Config)
	maps.DeleteFunc(used, func(key string, value any) bool {
		if _, supported := fields.FieldByNameFunc(func(name string) bool { return strings.EqualFold(name, key) }); supported {
			return false
		}
		text, err := json.Marshal(value)
		return err == nil && slices.Contains([]string{"null", `""`, "false", "0", "[]", "{}"}, string(text))
	})
	return used
}

// duration is a time that the configuration has as text, or as a number of nanoseconds.
type duration time.Duration

// UnmarshalJSON implements json.Unmarshaler.
func (d *duration) UnmarshalJSON(data []byte) error {
	var value any
	if err := json.Unmarshal(data, &value); err != nil {
		return err
	}
	switch v := value.(type) {
	case string:
		parsed, err := time.ParseDuration(v)
		*d = duration(parsed)
		return err
	case float64:
		*d = duration(v)
		return nil
	default:
		return errors.New(`a duration must be a string such as "10s" or a number of nanoseconds`)
	}
}

// list is a list of texts. The configuration may have a single text instead.
type list []string

// UnmarshalJSON implements json.Unmarshaler.
func (l *list) UnmarshalJSON(data []byte) error {
	if bytes.HasPrefix(data, []byte(`"`)) {
		*l = make(list, 1)
		return json.Unmarshal(data, &(*l)[0])
	}
	return json.Unmarshal(data, (*[]string)(l))
}
