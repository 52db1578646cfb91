package job

import (
	"context"
	"errors"

	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/messages/wire"
)

// errSessionEnded is the error of a write on behalf of a session that does not hold the key.
var errSessionEnded = errors.New("the consul exec session was invalidated")

// ReadKey returns the value of a key, or nil if it does not exist.
func ReadKey(ctx context.Context, access dispatch.Access, args *wire.KeyRequest) ([]byte, error) {
	reply := new(wire.IndexedDirEntries)
	err := dispatch.Read(ctx, access, endpoint.KVGet, args, reply)
	if errors.Is(err, endpoint.ErrNotFound) || err == nil && len(reply.Entries) == 0 {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return reply.Entries[0].Value, nil
}

// WriteKey writes a key of a session.
func WriteKey(ctx context.Context, access dispatch.Access, args *wire.KVSRequest) error {
	var held bool
	err := dispatch.Write(ctx, access, endpoint.KVApply, args, &held)
	if err == nil && !held {
		err = errSessionEnded
	}
	return err
}
