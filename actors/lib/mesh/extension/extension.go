// Package extension parses the arguments of Envoy extensions, which users add to config entries to modify a proxy's xDS resources.
//
//	actors/lib/mesh/configentry ──Check──▶ extension: is the entry valid?
//	actors/lib/mesh/proxy ────────Read───▶ extension: what should the proxy apply?
//
// The error messages match Consul's.
package extension

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/go-viper/mapstructure/v2"
	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages/keyname"
	"github.com/actor-consul/consul/messages/wire"
)

// arguments is implemented by each extension's argument type.
type arguments interface {
	// check returns the validation errors.
	check() []string
}

// kinds lists the supported extensions.
var kinds = map[string]func() arguments{
	api.BuiltinAWSLambdaExtension:         func() arguments { return new(Lambda) },
	api.BuiltinExtAuthzExtension:          func() arguments { return new(ExtAuthz) },
	api.BuiltinLuaExtension:               func() arguments { return new(Lua) },
	api.BuiltinOTELAccessLoggingExtension: func() arguments { return new(OTelAccessLog) },
	api.BuiltinPropertyOverrideExtension:  func() arguments { return new(PropertyOverride) },
	api.BuiltinWasmExtension:              func() arguments { return new(Wasm) },
}

// newer are extensions of Consul 1.17 and later. Their entries are stored, but no proxy can apply them.
var newer = []string{api.BuiltinExtProcExtension}

// ErrWithoutEffect is returned for an extension that is accepted in config entries but cannot be applied.
var ErrWithoutEffect = errors.New("this release does not support the extension")

// Read parses an extension's arguments. It returns a pointer to the matching type in this package.
func Read(name string, args map[string]any) (any, error) {
	create := kinds[name]
	if slices.Contains(newer, name) {
		return nil, ErrWithoutEffect
	}
	if create == nil {
		return nil, fmt.Errorf("name %q is not a built-in extension", name)
	}
	read := create()
	if err := decode(args, read); err != nil {
		return nil, fmt.Errorf("error decoding extension arguments: %w", err)
	}
	if err := wire.ListErrors(read.check()); err != nil {
		return nil, err
	}
	return read, nil
}

func decode(args map[string]any, into any) error {
	decoder, err := mapstructure.NewDecoder(&mapstructure.DecoderConfig{
		Result: into, WeaklyTypedInput: true,
		MatchName: keyname.Equal, DecodeHook: mapstructure.ComposeDecodeHookFunc(keyname.Resolve(keyname.Equal), wire.LimitInt),
	})
	if err != nil {
		return err
	}
	return decoder.Decode(args)
}

// Check returns the validation errors of a config entry's extensions.
func Check(all []api.EnvoyExtension) (found []string) {
	for i, e := range all {
		if e.Name == "" {
			found = append(found, fmt.Sprintf("invalid EnvoyExtensions[%d]: Name is required", i))
			continue
		}
		for _, v := range []struct{ field, text string }{{"EnvoyVersion", e.EnvoyVersion}, {"ConsulVersion", e.ConsulVersion}} {
			if _, err := Fits("", v.text); err != nil {
				found = append(found, fmt.Sprintf("invalid EnvoyExtensions[%d].%s: %v", i, v.field, err))
			}
		}
		read, err := Read(e.Name, e.Arguments)
		if logs, ok := read.(*OTelAccessLog); ok && err == nil {
			err = logs.checkVariables()
		}
		if err = cmp.Or(err, wire.CheckTenancy(read)); err != nil && !errors.Is(err, ErrWithoutEffect) {
			found = append(found, fmt.Sprintf("invalid EnvoyExtensions[%d][%s]: %v", i, e.Name, err))
		}
	}
	return found
}

// Service names an upstream of the proxy.
type Service struct{ Name, Namespace, Partition string }

const (
	sidecar = string(api.ServiceKindConnectProxy)

	inbound, outbound = "inbound", "outbound"
)

// proxyType returns an error unless the extension is for sidecars, which is the default.
func proxyType(kind string) []string {
	if kind == "" || kind == sidecar {
		return nil
	}
	return []string{fmt.Sprintf("unsupported ProxyType %q, only %q is supported", kind, sidecar)}
}

// listenerType returns an error unless the argument is a direction, or empty.
func listenerType(direction string) []string {
	if direction == "" || direction == inbound || direction == outbound {
		return nil
	}
	return []string{fmt.Sprintf(`unexpected ListenerType %q, supported values are "inbound" or "outbound"`, direction)}
}

// duration parses a duration argument and returns any validation error. An empty string is 0.
func duration(field, text string) (time.Duration, []string) {
	if text == "" {
		return 0, nil
	}
	d, err := time.ParseDuration(text)
	if err != nil {
		return 0, []string{fmt.Sprintf("failed to parse %s %q as a duration: %v", field, text, err)}
	}
	return d, nil
}
