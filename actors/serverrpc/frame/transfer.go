package frame

import (
	"errors"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/actor-consul/consul/messages/wire"
)

const (
	// TransferLeader is the gRPC method by which Consul's agents have the leader transfer its
	// leadership.
	TransferLeader = "/hashicorp.consul.internal.operator.OperatorService/TransferLeader"
	// TokenHeader is the header with the ACL token of such a call.
	TokenHeader = "x-consul-token"
)

// LeaderTransferred is the answer to TransferLeader. Its field 1 says that the transfer succeeded.
var LeaderTransferred = protowire.AppendVarint(protowire.AppendTag(nil, 1, protowire.VarintType), 1)

// ReadTransferLeader returns the ID of the server in a request for TransferLeader. An empty ID stands for any server.
func ReadTransferLeader(b []byte) (id string, err error) {
	for v, err := range wire.ProtoValues(b) {
		if err != nil {
			return "", errors.New("cannot decode the TransferLeaderRequest: " + err.Error())
		}
		if v.Number == 1 && v.Kind == protowire.BytesType {
			id = string(v.Bytes)
		}
	}
	return id, nil
}
