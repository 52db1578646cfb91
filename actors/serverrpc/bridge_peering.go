package serverrpc

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/request/operations"
	"github.com/actor-consul/consul/actors/serverrpc/frame"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// peeringCalls has the methods about peerings, which Consul's agents call by gRPC only: client agents for their HTTP API and their
// proxies, and followers to forward a request. Each returns the message of its answer.
var peeringCalls = map[string]func(*peeringCall) ([]byte, error){
	"/" + wire.PeeringService + "/GenerateToken":                 (*peeringCall).generateToken,
	"/" + wire.PeeringService + "/Establish":                     (*peeringCall).establish,
	"/" + wire.PeeringService + "/PeeringDelete":                 (*peeringCall).delete,
	"/" + wire.PeeringService + "/PeeringRead":                   (*peeringCall).read,
	"/" + wire.PeeringService + "/PeeringList":                   (*peeringCall).list,
	"/" + wire.PeeringService + "/TrustBundleRead":               (*peeringCall).bundleOfPeer,
	"/" + wire.PeeringService + "/TrustBundleListByService":      (*peeringCall).bundlesForService,
	"/" + wire.PeerStreamService + "/" + wire.PeerExchangeMethod: (*peeringCall).exchangeSecret,
}

// peeringCall is a call of one of them. The token and the options of a read are in its headers.
type peeringCall struct {
	ctx     context.Context
	cfg     Config
	message []byte
	in, out http.Header
}

// servePeeringCall answers a call. A drain ends the wait of a blocking query.
func (s *server) servePeeringCall(r *http.Request, message []byte, resp *callResponse) error {
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	c := &peeringCall{ctx: ctx, cfg: s.cfg, message: message, in: r.Header, out: resp.w.Header()}
	if c.options().MinQueryIndex > 0 {
		defer context.AfterFunc(s.draining, cancel)()
	}
	answer, err := peeringCalls[r.URL.Path](c)
	switch {
	case err == nil:
		return errors.Join(resp.send(answer), resp.flush())
	case ctx.Err() != nil:
		return messages.ErrLeaving
	case errors.Is(err, endpoint.ErrPeeringSecret), errors.Is(err, endpoint.ErrTokenUsed):
		return &status{codePermissionDenied, err.Error()}
	case operations.LacksPeering(err): // another server can forward it
		return &status{codeUnavailable, err.Error()}
	default:
		return err
	}
}

func (c *peeringCall) options() wire.QueryOptions {
	index, _ := strconv.ParseUint(c.in.Get("Min-Query-Index"), 10, 64)
	wait, _ := time.ParseDuration(c.in.Get("Max-Query-Time"))
	return wire.QueryOptions{MinQueryIndex: index, MaxQueryTime: wait, AllowStale: c.in.Get("Allow-Stale") == "true"}
}

// decode reads the request into the struct that v points to.
func (c *peeringCall) decode(format wire.ProtoMessage, v any) error {
	if err := format.Unmarshal(c.message, v); err != nil {
		return &status{codeInvalidArgument, err.Error()}
	}
	return nil
}

// invoke executes a method with the token of the call. The QueryMeta of a read becomes the headers of the answer.
func (c *peeringCall) invoke(m endpoint.Method, args wire.Request, reply any) error {
	args.SetTokenSecret(c.in.Get(frame.TokenHeader))
	err := callerOf(c.cfg, args).InvokeForAgent(c.ctx, m, args, reply)
	if read, ok := reply.(wire.Reply); ok && err == nil {
		meta := read.Meta()
		c.out.Set("Index", strconv.FormatUint(meta.Index, 10))
		c.out.Set("KnownLeader", strconv.FormatBool(meta.KnownLeader))
		c.out.Set("LastContact", meta.LastContact.String())
	}
	return err
}

// write executes a method whose reply is a text, or nothing.
func (c *peeringCall) write(format wire.ProtoMessage, m endpoint.Method) ([]byte, error) {
	args, reply := m.NewArgs(), m.NewReply()
	if err := c.decode(format, args); err != nil {
		return nil, err
	}
	err := c.invoke(m, args, reply)
	if text, ok := reply.(*string); ok {
		return wire.PeerTextsFormat.Marshal(&wire.PeerTexts{Texts: []string{*text}}), err
	}
	return nil, err
}

func (c *peeringCall) generateToken() ([]byte, error) {
	return c.write(wire.GenerateTokenFormat, &endpoint.PeeringGenerateToken)
}

func (c *peeringCall) establish() ([]byte, error) {
	return c.write(wire.EstablishFormat, operations.PeeringEstablish)
}

func (c *peeringCall) delete() ([]byte, error) {
	return c.write(wire.PeerNameFormat, &endpoint.PeeringDelete)
}

func (c *peeringCall) exchangeSecret() ([]byte, error) {
	return c.write(wire.PeerSecretFormat, &endpoint.PeeringExchangeSecret)
}

// peerings returns all peerings, or at least the named one. A mesh gateway follows what is stored, with stale reads; others learn the
// state of the connections.
func (c *peeringCall) peerings(name string) (*wire.PeeringResponse, error) {
	args, reply := &wire.DCSpecificRequest{PeerName: name, QueryOptions: c.options()}, new(wire.IndexedPeerings)
	err := endpoint.ErrPeeringAtConsul
	if !args.AllowStale && args.MinQueryIndex == 0 {
		err = c.invoke(operations.PeeringDescribe, args, reply)
	}
	if operations.LacksPeering(err) {
		args.AllowStale = true
		err = c.invoke(&endpoint.PeeringList, args, reply)
	}
	answer := &wire.PeeringResponse{Index: reply.Index}
	for _, p := range reply.Peerings {
		live := wire.LivePeeringOf(p)
		live.ManualServerAddresses = reply.ManualAddresses[p.ID]
		answer.Peerings = append(answer.Peerings, live)
	}
	return answer, err
}

func (c *peeringCall) list() ([]byte, error) {
	if err := c.decode(wire.PeeringListFormat, &struct{}{}); err != nil {
		return nil, err
	}
	answer, err := c.peerings("")
	return wire.PeeringsFormat.Marshal(answer), err
}

func (c *peeringCall) read() ([]byte, error) {
	var args wire.PeeringRequest
	if err := c.decode(wire.PeerNameFormat, &args); err != nil {
		return nil, err
	}
	all, err := c.peerings(args.PeerName)
	named := slices.DeleteFunc(all.Peerings, func(p *wire.LivePeering) bool { return !identity.Equal(p.Name, args.PeerName) })
	return wire.PeeringsFormat.Marshal(&wire.PeeringResponse{Peerings: named}), err
}

func (c *peeringCall) bundleOfPeer() ([]byte, error) {
	args := new(wire.TrustBundleRequest)
	if err := c.decode(wire.PeerNameFormat, args); err != nil {
		return nil, err
	}
	return c.bundles(args)
}

func (c *peeringCall) bundlesForService() ([]byte, error) {
	var asked struct{ ServiceName, Kind string }
	if err := c.decode(wire.ServiceBundleFormat, &asked); err != nil {
		return nil, err
	}
	if asked.Kind == string(wire.ServiceKindMeshGateway) {
		asked.ServiceName = "" // it needs those of all peers
	}
	return c.bundles(&wire.TrustBundleRequest{ServiceName: asked.ServiceName})
}

func (c *peeringCall) bundles(args *wire.TrustBundleRequest) ([]byte, error) {
	args.QueryOptions = c.options()
	reply := new(wire.IndexedTrustBundles)
	err := c.invoke(&endpoint.TrustBundles, args, reply)
	return wire.BundlesFormat.Marshal(&wire.PeeringResponse{Index: reply.Index, Bundles: reply.Bundles}), err
}
