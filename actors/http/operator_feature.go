package http

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strconv"

	consul "github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages/wire"
)

// The routes for feature gates: https://developer.hashicorp.com/consul/api-docs/operator/feature.
var (
	featureList = query[wire.DCSpecificRequest, wire.IndexedFeatureGates]{
		read: endpoint.FeatureGates, args: datacenterArgs,
		show: func(_ *request, reply *wire.IndexedFeatureGates) (*answer, error) {
			return jsonAnswer(reply.Gates), nil
		},
	}.handle

	featureGet = query[wire.DCSpecificRequest, wire.IndexedFeatureGates]{
		read: endpoint.FeatureGates, args: datacenterArgs,
		show: func(r *request, reply *wire.IndexedFeatureGates) (*answer, error) {
			gate, err := findGate(reply.Gates, r.pathSuffix)
			if err != nil {
				return nil, err
			}
			return jsonAnswer(gate), nil
		},
	}.handle
)

// findGate returns a gate by name. The error's status and text are Consul's.
func findGate(gates []consul.FeatureGate, name string) (*consul.FeatureGate, error) {
	i := slices.IndexFunc(gates, func(g consul.FeatureGate) bool { return g.Name == name })
	if i < 0 {
		return nil, newError(http.StatusInternalServerError, fmt.Sprintf("unknown feature gate %q", name))
	}
	return &gates[i], nil
}

// featureSet confirms that a gate is disabled. It rejects a request to enable one, rather than store a setting without effect.
func featureSet(r *request) (*answer, error) {
	if err := r.mayThere(acl.OperatorWrite); err != nil {
		return nil, err
	}
	var body struct{ Enabled *bool }
	if err := r.decode(&body); err != nil {
		return nil, err
	}
	if body.Enabled == nil {
		return nil, missing("Enabled")
	}
	cas, err := strconv.ParseUint(cmp.Or(r.param("cas"), "0"), 10, 64)
	if err != nil {
		return nil, newError(http.StatusBadRequest, "error parsing cas value: "+err.Error())
	}
	var current wire.IndexedFeatureGates
	if err := dispatch.Read(r.Context(), r.access(), endpoint.FeatureGates, &wire.DCSpecificRequest{Datacenter: r.datacenter()}, &current); err != nil {
		return nil, err
	}
	gate, err := findGate(current.Gates, r.pathSuffix)
	if err != nil {
		return nil, err
	}
	applied := cas == 0 || cas == gate.PolicyIndex
	if applied && *body.Enabled != gate.EffectiveEnabled {
		return nil, newError(http.StatusBadRequest, fmt.Sprintf("feature gate %q cannot be enabled: %s", gate.Name, gate.Description))
	}
	return jsonAnswer(consul.FeatureGateSetResponse{Applied: applied, Feature: *gate}), nil
}
