package envoy

import (
	"time"

	"github.com/actor-consul/consul/actors/lib/mesh/envoytype"
	"github.com/actor-consul/consul/actors/lib/mesh/extension"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
)

// addWasm runs a WebAssembly plugin on the filter chains of its protocol. If strict is set, the other chains refuse traffic.
func (x *extended) addWasm(e *extension.Wasm, protocol string, strict bool) error {
	if x.extension.Inbound && !strict && proxy.IsHTTP(e.Protocol) != proxy.IsHTTP(protocol) {
		return nil
	}
	p, vm := &e.PluginConfig, &e.PluginConfig.VmConfig
	code := fields{"local": fields{"filename": vm.Code.Local.Filename}}
	if vm.Code.Local.Filename == "" {
		remote := &vm.Code.Remote
		cluster, err := x.clusterOf(remote.HttpURI.Service.Name)
		if err != nil {
			return err
		}
		source := fields{"sha256": remote.SHA256, "http_uri": fields{"uri": remote.HttpURI.URI, "cluster": cluster, "timeout": seconds(extension.Duration(remote.HttpURI.Timeout, time.Second))}}
		if retry := remote.RetryPolicy; retry.NumRetries > 0 || retry.RetryBackOff.BaseInterval != "" {
			policy := fields{}
			if retry.NumRetries > 0 {
				policy["num_retries"] = retry.NumRetries
			}
			if base := extension.Duration(retry.RetryBackOff.BaseInterval, 0); base > 0 {
				policy["retry_back_off"] = fields{"base_interval": seconds(base), "max_interval": seconds(extension.Duration(retry.RetryBackOff.MaxInterval, 10*base))}
			}
			source["retry_policy"] = policy
		}
		code = fields{"remote": source}
	}
	machine := fields{"vm_id": vm.VmID, "runtime": "envoy.wasm.runtime." + vm.Runtime, "code": code}
	if v := vm.EnvironmentVariables; len(v.HostEnvKeys)+len(v.KeyValues) > 0 {
		machine["environment_variables"] = fields{"host_env_keys": v.HostEnvKeys, "key_values": v.KeyValues}
	}
	program := fields{"name": p.Name, "root_id": p.RootID, "vm_config": machine}
	if !x.extension.Required {
		program["failure_policy"] = "FAIL_OPEN"
	}
	configure := func(what fields, text string) {
		if text != "" {
			what["configuration"] = fields{"@type": envoytype.Prefix + "google.protobuf.StringValue", "value": text}
		}
	}
	configure(machine, vm.Configuration)
	configure(program, p.Configuration)
	if allowed := p.CapabilityRestrictionConfiguration.AllowedCapabilities; len(allowed) > 0 {
		may := fields{}
		for name := range allowed {
			may[name] = fields{}
		}
		program["capability_restriction_config"] = fields{"allowed_capabilities": may}
	}
	filter := &extraFilter{name: "envoy.filters.network.wasm", kind: "filters.network.wasm.v3.Wasm", content: fields{"config": program}}
	insert := filter.insertConnections
	if proxy.IsHTTP(e.Protocol) {
		filter.name, filter.kind = "envoy.filters.http.wasm", "filters.http.wasm.v3.Wasm"
		insert = filter.insertRequests
	}
	return x.addFilter(strict, errOtherProtocol, insert)
}
