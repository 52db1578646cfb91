package http

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/mesh"
	"github.com/actor-consul/consul/actors/lib/mesh/rotation"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/secret"
	"github.com/actor-consul/consul/messages/wire"
)

// The routes of the certificate authority of the service mesh:
// https://developer.hashicorp.com/consul/api-docs/connect/ca and
// https://developer.hashicorp.com/consul/api-docs/agent/connect.

var errNoConnect = errors.New("Connect must be enabled in order to use this endpoint") // Consul's text

var (
	connectRoots = requireConnect(query[wire.DCSpecificRequest, wire.IndexedCARoots]{
		plainErrors: true, read: endpoint.ConnectCARoots, args: datacenterArgs, show: showRoots, noConsistencyHeader: true, agentCache: true,
	}.handle)

	// agentConnectRoots gives the same answer as connectRoots. Consul's agent always has it from its
	// cache; here both read the state.
	agentConnectRoots = requireConnect(query[wire.DCSpecificRequest, wire.IndexedCARoots]{
		plainErrors: true, read: endpoint.ConnectCARoots, show: showRoots, noConsistencyHeader: true, agentCache: true, cacheable: true,
		args: func(r *request, args *wire.DCSpecificRequest) error {
			args.UseCache = true
			return datacenterArgs(r, args)
		},
	}.handle)

	connectConfiguration = requireConnect(query[wire.DCSpecificRequest, wire.CAConfiguration]{
		plainErrors: true, read: endpoint.ConnectCAConfigurationGet, args: datacenterArgs, noConsistencyHeader: true,
		show: replyAsJSON[wire.CAConfiguration],
	}.handle)
)

// connectConfigure changes the configuration of the certificate authority. Another root
// certificate or key replaces the authority.
var connectConfigure = requireConnect(operation[wire.CARequest, struct{}]{
	do: dispatch.ConnectCAConfigurationSet,
	args: func(r *request, args *wire.CARequest) error {
		args.Datacenter, args.Config = r.datacenter(), new(wire.CAConfiguration)
		return r.decode(args.Config)
	},
	show: func(*request, *struct{}) (*answer, error) { return &answer{}, nil },
}.handle)

// connectRotate makes the built-in CA generate a new key and root. Consul has no such route.
var connectRotate = requireConnect(func(r *request) (*answer, error) {
	ans, err := operation[wire.CARequest, struct{}]{
		do: dispatch.ConnectCARotate,
		args: func(r *request, args *wire.CARequest) error {
			args.Datacenter = r.datacenter()
			return nil
		},
		show: func(*request, *struct{}) (*answer, error) { return &answer{}, nil },
	}.handle(r)
	if text := wire.TextFrom(err, rotation.ErrRejected); text != "" {
		return nil, newError(http.StatusConflict, text)
	}
	return ans, err
})

// connectCAStatus reports whether the CA of a datacenter works. Consul has no such route.
var connectCAStatus = requireConnect(operation[wire.DCSpecificRequest, wire.CAStatus]{
	do: dispatch.ConnectCAStatus, args: leaderArgs,
	show: replyAsJSON[wire.CAStatus],
}.handle)

// requireConnect wraps a handler that needs the certificate authority. It answers with an error if
// the authority is disabled.
func requireConnect(h handler) handler {
	return func(r *request) (*answer, error) {
		if !r.api.cfg.Facts.Connect {
			return nil, errNoConnect
		}
		return h(r)
	}
}

// showRoots answers with the root certificates, as JSON or with ?pem=true as a PEM file.
func showRoots(r *request, reply *wire.IndexedCARoots) (*answer, error) {
	if !r.flag("pem") {
		return jsonAnswer(reply), nil
	}
	var chain []byte
	for _, root := range reply.Roots {
		chain = append(chain, root.RootCert...)
	}
	return &answer{raw: &raw{contentType: "application/pem-certificate-chain", bytes: chain}}, nil
}

// agentConnectLeaf answers with the certificate of a service, and its key. With ?index it first
// waits until there is another certificate or the wait is over.
var agentConnectLeaf = requireConnect(func(r *request) (*answer, error) {
	if err := r.checkTenancy(refuseTenancy); err != nil {
		return nil, err
	}
	if r.pathSuffix == "" {
		return nil, missing("service name")
	}
	args := new(wire.DCSpecificRequest)
	if err := r.options(&args.QueryOptions); err != nil {
		return nil, err
	}
	if err := datacenterArgs(r, args); err != nil {
		return nil, err
	}
	if err := r.mayThere(acl.ServiceWrite(r.pathSuffix)); err != nil {
		return nil, err
	}
	wait, cancel := context.WithTimeout(r.Context(), min(cmp.Or(args.MaxQueryTime, defaultHashWait), maxHashWait))
	defer cancel()
	defer context.AfterFunc(r.api.draining, cancel)()
	seen := args.MinQueryIndex
	args.MinQueryIndex, args.UseCache = 0, true // a certificate that the agent already has must outlast an outage
	// A client that has just replaced the root certificate gets a certificate from the new one.
	roots, err := query[wire.DCSpecificRequest, wire.IndexedCARoots]{read: endpoint.ConnectCARoots}.execute(r, args, &args.QueryOptions)
	if err != nil {
		return nil, err
	}
	request := &messages.GetLeaf{
		Service: r.pathSuffix, Datacenter: args.Datacenter, Token: secret.Text(r.secret()),
		RootID: roots.Reply.ActiveRootID, RootIndex: roots.Meta.Index, Seen: seen, Wait: wait,
	}
	if seen == 0 && !roots.Meta.Copied && roots.Meta.LastContact == 0 { // the leader has just sent it
		request.TrustDomain = roots.Reply.TrustDomain
	}
	leaf, err := ask.Do(r.Context(), r.api.cfg.Certs, request)
	if err == nil && seen > 0 { // the client may have lost the right meanwhile
		err = r.mayThere(acl.ServiceWrite(r.pathSuffix))
	}
	if err != nil {
		return nil, err
	}
	return leafAnswer(leaf), nil
})

func leafAnswer(leaf messages.Leaf) *answer {
	ans := jsonAnswer(leaf.Cert.RevealKey())
	ans.header = cacheHeaders(!leaf.New, time.Since(leaf.Cert.ValidAfter))
	ans.header.Set("X-Consul-Index", strconv.FormatUint(max(leaf.Cert.ModifyIndex, 1), 10))
	return ans
}

// authorizeRequest identifies both ends of a mesh connection.
type authorizeRequest struct{ Target, ClientCertURI, ClientCertSerial string }

// authorizeResponse is the decision on a mesh connection.
type authorizeResponse struct {
	Authorized bool
	Reason     string
}

// agentConnectAuthorize answers whether a service may connect to another one. The first
// intention that matches decides, and without one default_intention_policy.
func agentConnectAuthorize(r *request) (*answer, error) {
	if err := r.checkTenancy(refuseTenancy); err != nil {
		return nil, err
	}
	var ask authorizeRequest
	if err := r.decode(&ask); err != nil {
		return nil, err
	}
	if ask.Target == "" {
		return nil, newError(http.StatusBadRequest, "Target service must be specified")
	}
	uri, err := url.Parse(ask.ClientCertURI)
	if err != nil || !identity.IsSPIFFE(uri) {
		return nil, newError(http.StatusBadRequest, "ClientCertURI not a valid Connect identifier")
	}
	client, idErr := identity.ParseServiceID(uri)
	if errors.Is(idErr, identity.ErrNotService) {
		return nil, newError(http.StatusBadRequest, idErr.Error())
	}
	if err := r.may(acl.ServiceWrite(ask.Target)); err != nil {
		return nil, err
	}
	if idErr != nil { // no intention can deny a caller in another namespace, so the default policy must not admit it
		return jsonAnswer(authorizeResponse{Reason: idErr.Error()}), nil
	}
	matching, err := r.intentionsToAuthorize(ask.Target)
	if err != nil {
		return nil, err
	}
	decision := mesh.Decide(matching, identity.Local(client.Name), ask.Target, r.deniesIntentions())
	ans := jsonAnswer(authorizeResponse{decision.Allowed, decision.Reason()})
	ans.header = cacheHeaders(false, 0)
	return ans, nil
}
