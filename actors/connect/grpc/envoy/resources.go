// Package envoy translates a proxy's config snapshot into xDS resources: listeners, routes, clusters, endpoints and SDS secrets.
//
//	actors/connect/mesh ──proxy.Snapshot──▶ envoy ──Resources──▶ actors/connect/grpc/delta ──▶ Envoy
//
// It is pure. Each kind of proxy has a file, as does each feature that several kinds share. Names and fields match Consul 1.16,
// because dashboards, extensions and operators rely on them.
package envoy

import (
	"crypto/sha256"
	"encoding/hex"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
)

// Kind is an xDS resource type. The constants are in delivery order, because Envoy NACKs a resource that refers to an unknown one.
type Kind int

// The kinds of resources.
const (
	Secret Kind = iota
	Cluster
	Endpoint
	Listener
	Route
	Kinds int = iota // how many there are
)

const typePrefix = "type.googleapis.com/envoy."

var typeURLs = [Kinds]string{
	typePrefix + "extensions.transport_sockets.tls.v3.Secret", typePrefix + "config.cluster.v3.Cluster", typePrefix + "config.endpoint.v3.ClusterLoadAssignment",
	typePrefix + "config.listener.v3.Listener", typePrefix + "config.route.v3.RouteConfiguration",
}

// TypeURL returns the kind's xDS type URL.
func (k Kind) TypeURL() string { return typeURLs[k] }

// KindOf returns the kind with an xDS type URL.
func KindOf(typeURL string) (Kind, bool) {
	for k, url := range typeURLs {
		if url == typeURL {
			return Kind(k), true
		}
	}
	return 0, false
}

// Resource is an encoded xDS resource. It is immutable and shared by all proxies that use it.
type Resource struct {
	Version string // a content hash, so all servers agree on it
	Body    *anypb.Any
	// Needs names a cluster's endpoints or a listener's route configurations.
	Needs []string
	// Alone is set if the resource must be sent in its own response: Envoy discards all secrets of a response if it rejects one.
	Alone bool
	// Placeholder is set if the resource's data is unknown. See Spares.
	Placeholder bool
	unanswered  []string // see proxy.Upstream
}

// originSeparator precedes the origin of a prepared query's instances in the version of its endpoints.
const originSeparator = "@"

// Spares reports whether a proxy keeps the version that it has brought from an earlier stream, instead of getting this resource.
func (r *Resource) Spares(version string) bool {
	_, origin, _ := strings.Cut(version, originSeparator)
	return r.Placeholder && proxy.MayKeep(origin, r.unanswered)
}

// Resources is the whole configuration of a proxy.
type Resources struct {
	Of [Kinds]map[string]*Resource // by kind and name
	// Final marks the kinds that get a first response even if it is empty. Otherwise the proxy waits for the first resource.
	Final [Kinds]bool
	// Partial is true if a resource had to be omitted. The proxy may keep an earlier version of it, unless it is a listener.
	Partial bool
	// Pending names the listeners that are configured but cannot be built yet. A proxy that has them keeps them.
	Pending []string
}

func newResources() *Resources {
	r := &Resources{}
	for k := range r.Of {
		r.Of[k] = map[string]*Resource{}
	}
	return r
}

// Encode encodes a message as a resource. For needs, see Resource.Needs.
func Encode(m proto.Message, needs ...string) (*Resource, error) {
	body, err := pack(m)
	if err != nil {
		return nil, err
	}
	return resource(body, needs...), nil
}

func resource(body *anypb.Any, needs ...string) *Resource {
	sum := sha256.Sum256(body.GetValue())
	return &Resource{Version: hex.EncodeToString(sum[:16]), Body: body, Needs: needs}
}

// pack encodes a message. Invalid UTF-8 in user-supplied strings is replaced, as in JSON, because protobuf does not allow it.
func pack(m proto.Message) (*anypb.Any, error) {
	body := new(anypb.Any)
	if anypb.MarshalFrom(body, m, proto.MarshalOptions{Deterministic: true}) == nil {
		return body, nil
	}
	m = proto.Clone(m)
	replaceInvalid(m.ProtoReflect())
	return body, anypb.MarshalFrom(body, m, proto.MarshalOptions{Deterministic: true})
}

func replaceInvalid(m protoreflect.Message) {
	text := func(v protoreflect.Value) protoreflect.Value {
		return protoreflect.ValueOfString(strings.ToValidUTF8(v.String(), "\uFFFD"))
	}
	m.Range(func(f protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		isText, isMessage := f.Kind() == protoreflect.StringKind, f.Kind() == protoreflect.MessageKind
		switch {
		case f.IsMap():
			v.Map().Range(func(key protoreflect.MapKey, value protoreflect.Value) bool {
				if f.MapValue().Kind() == protoreflect.MessageKind {
					replaceInvalid(value.Message())
				}
				return true
			})
		case f.IsList():
			for i := range v.List().Len() {
				if isText {
					v.List().Set(i, text(v.List().Get(i)))
				} else if isMessage {
					replaceInvalid(v.List().Get(i).Message())
				}
			}
		case isText:
			m.Set(f, text(v))
		case isMessage:
			replaceInvalid(v.Message())
		}
		return true
	})
}
