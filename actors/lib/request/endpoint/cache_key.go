package endpoint

import (
	"reflect"
	"strconv"

	"github.com/actor-consul/consul/messages/wire"
)

// CacheKey returns the key under which the answer to a read can be cached for one caller. Reads
// with the same key have the same answer on the same view. CacheKey returns false if the answer
// cannot be cached, because it depends on more than the parts of the view that the evaluation
// watches.
func CacheKey(m ReadMethod, args wire.Request) (string, bool) {
	switch args.(type) {
	case *wire.ReplicaChangesRequest:
		return "", false // the answer depends on MinQueryIndex
	case *wire.KeyChangesRequest:
		return "", false // the cursor in the response advances with every write
	case *wire.ACLPolicyBatchGetRequest, *wire.ACLRoleBatchGetRequest:
		return "", false // the answer depends on the token itself
	}
	plain, ok := CacheArgs(args)
	if !ok {
		return "", false
	}
	if s, ok := plain.(*wire.ServiceSpecificRequest); ok { // the most frequent read needs no encoding
		dc, service := s.Datacenter, s.ServiceName
		s.Datacenter, s.ServiceName = "", ""
		if reflect.ValueOf(s).Elem().IsZero() {
			return m.Name() + " " + strconv.Itoa(len(dc)) + " " + dc + service, true
		}
		s.Datacenter, s.ServiceName = dc, service
	}
	encoded, err := wire.EncodeCompact(0, plain) // the type byte terminates the name
	if err != nil {
		return "", false
	}
	return m.Name() + string(encoded), true
}

// CacheArgs returns a copy of the arguments of a read without the fields that do not change
// its answer: the index and the time of a blocking query, the allowed staleness, the token
// and the source. It returns false if one of them does change the answer.
func CacheArgs(args wire.Request) (wire.Request, bool) {
	if _, ok := args.(wire.Read); !ok {
		return nil, false
	}
	was := reflect.ValueOf(args).Elem()
	is := reflect.New(was.Type())
	is.Elem().Set(was)
	plain := is.Interface().(wire.Read)
	opts := plain.Options()
	if opts.AllowNotModifiedResponse {
		return nil, false // the answer depends on the index that the client has seen
	}
	*opts = wire.QueryOptions{Filter: opts.Filter}
	if s, ok := plain.(interface{ QuerySource() *wire.QuerySource }); ok {
		source := s.QuerySource()
		if source.Node != "" {
			return nil, false // the order depends on coordinates, which are not watched
		}
		*source = wire.QuerySource{}
	}
	return plain, true
}
