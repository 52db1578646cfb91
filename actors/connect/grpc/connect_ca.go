package grpc

import (
	"context"
	"encoding/pem"

	"github.com/hashicorp/consul/proto-public/pbconnectca"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages/wire"
)

var errNoMesh = status.Error(codes.FailedPrecondition, "the service mesh is disabled on this server: set connect.enabled")

// WatchRoots streams the mesh's CA roots: immediately, and after each change.
func (s *services) WatchRoots(_ *pbconnectca.WatchRootsRequest, stream pbconnectca.ConnectCAService_WatchRootsServer) error {
	if !s.cfg.Connect {
		return errNoMesh
	}
	return streamUpdates(s, stream, acl.Agent(Name), endpoint.ConnectCARoots, &wire.DCSpecificRequest{Datacenter: s.cfg.Datacenter}, func(reply *wire.IndexedCARoots) error {
		response := &pbconnectca.WatchRootsResponse{ActiveRootId: reply.ActiveRootID, TrustDomain: reply.TrustDomain}
		for _, r := range reply.Roots {
			response.Roots = append(response.Roots, &pbconnectca.CARoot{
				Id: r.ID, Name: r.Name, SerialNumber: r.SerialNumber, SigningKeyId: r.SigningKeyID, RootCert: r.RootCert,
				IntermediateCerts: r.IntermediateCerts, Active: r.Active, RotatedOutAt: timestamppb.New(r.RotatedOutAt),
			})
		}
		return stream.Send(response)
	})
}

// Sign asks the mesh CA to sign a service's or agent's certificate.
func (s *services) Sign(ctx context.Context, req *pbconnectca.SignRequest) (*pbconnectca.SignResponse, error) {
	if !s.cfg.Connect {
		return nil, errNoMesh
	}
	if req.GetCsr() == "" {
		return nil, status.Error(codes.InvalidArgument, "CSR is required")
	}
	if block, _ := pem.Decode([]byte(req.GetCsr())); block == nil {
		return nil, status.Error(codes.InvalidArgument, "no PEM-encoded data found")
	}
	cert := new(wire.IssuedCert)
	if err := dispatch.Do(ctx, s.access(ctx), dispatch.ConnectCASign, &wire.CASignRequest{Datacenter: s.cfg.Datacenter, CSR: req.GetCsr()}, cert); err != nil {
		return nil, status.Error(codeOf(err, codes.InvalidArgument), err.Error())
	}
	return &pbconnectca.SignResponse{CertPem: cert.CertPEM}, nil
}
