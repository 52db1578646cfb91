package extension

import (
	"fmt"
	"net/url"
	"slices"
	"time"
)

// Wasm runs a WebAssembly plugin for each request or connection.
type Wasm struct {
	Protocol     string // of the service: tcp or http
	ProxyType    string
	ListenerType string
	PluginConfig WasmPlugin
}

// WasmPlugin is the plugin and its configuration.
type WasmPlugin struct {
	Name, RootID, Configuration        string
	VmConfig                           WasmVM
	CapabilityRestrictionConfiguration struct{ AllowedCapabilities map[string]any }
}

// WasmVM configures the plugin's virtual machine.
type WasmVM struct {
	VmID, Runtime, Configuration string
	Code                         struct {
		Local  struct{ Filename string }
		Remote WasmRemote
	}
	EnvironmentVariables struct {
		HostEnvKeys []string
		KeyValues   map[string]string
	}
}

// WasmRemote names the upstream from which the proxy downloads the plugin.
type WasmRemote struct {
	HttpURI struct {
		Service      Service
		URI, Timeout string
	}
	SHA256      string
	RetryPolicy struct {
		RetryBackOff struct{ BaseInterval, MaxInterval string }
		NumRetries   int
	}
}

var wasmRuntimes = []string{"v8", "wamr", "wavm", "wasmtime"}

func (w *Wasm) check() (found []string) {
	if w.Protocol != "tcp" && w.Protocol != "http" {
		found = append(found, fmt.Sprintf(`unsupported Protocol %q, expected "tcp" or "http"`, w.Protocol))
	}
	found = append(found, proxyType(w.ProxyType)...)
	if w.ListenerType != inbound && w.ListenerType != outbound {
		found = append(found, fmt.Sprintf(`unsupported ListenerType %q, expected "inbound" or "outbound"`, w.ListenerType))
	}
	vm := &w.PluginConfig.VmConfig
	if vm.Runtime == "" {
		vm.Runtime = wasmRuntimes[0]
	}
	if !slices.Contains(wasmRuntimes, vm.Runtime) {
		found = append(found, fmt.Sprintf("unsupported runtime %q", vm.Runtime))
	}
	remote := &vm.Code.Remote
	isLocal, isRemote := vm.Code.Local.Filename != "", remote.HttpURI.Service.Name != "" || remote.HttpURI.URI != ""
	if isLocal == isRemote {
		found = append(found, "VmConfig.Code must provide exactly one of Local or Remote data source")
	}
	if isLocal {
		return found
	}
	return append(found, remote.check()...)
}

func (r *WasmRemote) check() (found []string) {
	if r.HttpURI.Service.Name == "" || r.HttpURI.URI == "" {
		found = append(found, "both Service and URI are required for Remote data sources")
	}
	if r.SHA256 == "" {
		found = append(found, "SHA256 checksum is required for Remote data sources")
	}
	if _, err := url.Parse(r.HttpURI.URI); err != nil {
		found = append(found, "invalid HttpURI.URI: "+err.Error())
	}
	_, wrong := duration("HttpURI.Timeout", r.HttpURI.Timeout)
	found = append(found, wrong...)
	if r.RetryPolicy.NumRetries < 0 {
		found = append(found, "RetryPolicy.NumRetries must be greater than or equal to 0")
	}
	backoff := r.RetryPolicy.RetryBackOff
	least, wrong := duration("RetryBackOff.BaseInterval", backoff.BaseInterval)
	found = append(found, wrong...)
	most, wrong := duration("RetryBackOff.MaxInterval", backoff.MaxInterval)
	found = append(found, wrong...)
	if backoff.BaseInterval != "" && least <= 0 {
		found = append(found, fmt.Sprintf("RetryBackOff.BaseInterval %q must be greater than zero and less than or equal to RetryBackOff.MaxInterval %q", backoff.BaseInterval, backoff.MaxInterval))
	}
	if backoff.MaxInterval != "" && most < least {
		found = append(found, fmt.Sprintf("RetryBackOff.MaxInterval %q must be greater than or equal to RetryBackOff.BaseInterval %q", backoff.MaxInterval, backoff.BaseInterval))
	}
	return found
}

// Duration parses a validated duration. It returns otherwise if the duration is not positive.
func Duration(text string, otherwise time.Duration) time.Duration {
	if d, err := time.ParseDuration(text); err == nil && d > 0 {
		return d
	}
	return otherwise
}
