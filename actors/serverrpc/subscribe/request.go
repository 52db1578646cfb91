package subscribe

import (
	"errors"
	"fmt"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// Topic selects the data of a subscription.
type Topic uint64

// The supported topics. Consul's other topics are config entries. Only Consul's servers
// subscribe to them, each at itself.
const (
	ServiceHealth        Topic = 1
	ServiceHealthConnect Topic = 2
	ServiceList          Topic = 7
)

// String implements fmt.Stringer.
func (t Topic) String() string {
	switch t {
	case ServiceHealth:
		return "ServiceHealth"
	case ServiceHealthConnect:
		return "ServiceHealthConnect"
	case ServiceList:
		return "ServiceList"
	default:
		return fmt.Sprint(uint64(t))
	}
}

// Request is a SubscribeRequest without namespace and partition, which this agent does not
// have.
type Request struct {
	Topic      Topic
	Key        string // the name of the service
	PeerName   string // the peer that the service is imported from
	Wildcard   bool   // all keys of the topic; Key is empty
	Token      string
	Index      uint64 // of the last event that the client has; 0: it has none
	Datacenter string
}

// ReadRequest decodes a request.
func ReadRequest(b []byte) (*Request, error) {
	r := new(Request)
	var oldKey, oldPeer string // from the fields that agents before Consul 1.14 use
	err := eachField(b, func(n protowire.Number, v fieldValue) error {
		switch n {
		case 1:
			return v.uint((*uint64)(&r.Topic))
		case 2:
			return v.string(&oldKey)
		case 3:
			return v.string(&r.Token)
		case 4:
			return v.uint(&r.Index)
		case 5:
			return v.string(&r.Datacenter)
		case 6:
			return identity.Namespace.CheckIncludes(string(v.bytes))
		case 7:
			return identity.Partition.CheckIncludes(string(v.bytes))
		case 8:
			return v.string(&oldPeer)
		case 9:
			r.Key, r.PeerName = "", "" // fields 9 and 10 are a oneof: the last one counts
			return v.bool(&r.Wildcard)
		case 10:
			r.Wildcard = false
			return v.subject(r)
		}
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("cannot decode the SubscribeRequest: %w", err)
	}
	if r.Key == "" && !r.Wildcard {
		r.Key, r.PeerName = oldKey, oldPeer
	}
	return r, r.check()
}

// check returns an error if the request asks for something that is not supported.
func (r *Request) check() error {
	switch {
	case r.Topic != ServiceHealth && r.Topic != ServiceHealthConnect && r.Topic != ServiceList:
		return fmt.Errorf("topic %s is not supported", r.Topic)
	case r.Topic == ServiceList && !r.Wildcard:
		return errors.New("topic ServiceList can only be consumed using WildcardSubject")
	case r.Topic != ServiceList && r.Wildcard:
		return fmt.Errorf("topic %s does not support wildcard subscriptions", r.Topic)
	case r.Topic != ServiceList && r.Key == "":
		return errors.New("either WildcardSubject or NamedSubject.Key is required")
	default:
		return nil
	}
}

// fieldValue is the value of a field: bytes or varint is set, depending on the kind.
type fieldValue struct {
	kind   protowire.Type
	bytes  []byte
	varint uint64
}

func (v fieldValue) uint(to *uint64) error {
	if v.kind != protowire.VarintType {
		return errWrongType
	}
	*to = v.varint
	return nil
}

func (v fieldValue) bool(to *bool) error {
	var n uint64
	err := v.uint(&n)
	*to = n != 0
	return err
}

func (v fieldValue) string(to *string) error {
	switch {
	case v.kind != protowire.BytesType:
		return errWrongType
	case !utf8.Valid(v.bytes):
		return errNotUTF8
	}
	*to = string(v.bytes)
	return nil
}

// subject decodes a NamedSubject.
func (v fieldValue) subject(r *Request) error {
	if v.kind != protowire.BytesType {
		return errWrongType
	}
	return eachField(v.bytes, func(n protowire.Number, v fieldValue) error {
		switch n {
		case 1:
			return v.string(&r.Key)
		case 2:
			return identity.Namespace.CheckIncludes(string(v.bytes))
		case 3:
			return identity.Partition.CheckIncludes(string(v.bytes))
		case 4:
			return v.string(&r.PeerName)
		}
		return nil
	})
}

var (
	// errWrongType is returned for a field that is not encoded as the type that it has.
	errWrongType = errors.New("a field has the wrong type")
	// errNotUTF8 is returned for a string with invalid UTF-8.
	errNotUTF8 = errors.New("a string is not valid UTF-8")
)

// eachField calls read for each field of a message, in their order.
func eachField(b []byte, read func(protowire.Number, fieldValue) error) error {
	for v, err := range wire.ProtoValues(b) {
		if err == nil {
			err = read(v.Number, fieldValue{v.Kind, v.Bytes, v.Varint})
		}
		if err != nil {
			return err
		}
	}
	return nil
}
