package endpoint

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/actor-consul/consul/actors/lib/pki/connectca"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/wire"
)

// ConnectCARoots returns the trusted CA roots, without their secrets.
var ConnectCARoots = Read[wire.DCSpecificRequest, wire.IndexedCARoots]{"ConnectCA.Roots", AnyDC | Cached, connectCARoots}

func connectCARoots(env *Env, _ *wire.DCSpecificRequest, reply *wire.IndexedCARoots) error {
	if err := env.may(acl.Anyone); err != nil {
		return err
	}
	index, roots, config := env.View.CARoots(env.Watch)
	if config == nil || len(roots) == 0 {
		return env.noCA()
	}
	reply.Index, reply.TrustDomain, reply.Roots = index, config.TrustDomain(), []*wire.CARoot{}
	for _, r := range roots {
		public := *r
		public.SigningCert, public.SigningKey = "", ""
		reply.Roots = append(reply.Roots, &public)
		if r.Active {
			reply.ActiveRootID = r.ID
		}
	}
	return nil
}

// ConnectCAConfigurationGet returns the CA configuration.
var ConnectCAConfigurationGet = Read[wire.DCSpecificRequest, wire.CAConfiguration]{"ConnectCA.ConfigurationGet", AnyDC, connectCAConfigurationGet}

func connectCAConfigurationGet(env *Env, _ *wire.DCSpecificRequest, reply *wire.CAConfiguration) error {
	if err := env.may(acl.OperatorWrite); err != nil { // the configuration may have secrets
		return err
	}
	if _, _, config := env.View.CARoots(env.Watch); config != nil {
		*reply = *connectca.Redacted(config)
	}
	return nil
}

// noCA returns the error for a datacenter that has no CA root yet.
func (env *Env) noCA() error {
	if env.primary() {
		return connectca.ErrNotReady
	}
	return fmt.Errorf("%w: %s is waiting for the primary datacenter %s to sign its intermediate CA; see its leader's log for the cause",
		connectca.ErrNotReady, env.Datacenter, env.ACL.PrimaryDatacenter)
}

// CAState returns the CA's state with its secrets, which must not leave this server.
func CAState(view *state.View) *connectca.State {
	ca := new(connectca.State)
	_, ca.Roots, ca.Config = view.CARoots(nil)
	for _, r := range ca.Roots {
		switch secret := view.CAProviderState(r); {
		case r.Active:
			ca.Secret = secret
		case r.RotatedOutAt.IsZero() && secret != nil && secret.IntermediateCert == "":
			ca.Next = secret
		}
	}
	return ca
}

// signingCA returns the CA's state, or an error if it cannot sign.
func signingCA(env *Env) (*connectca.State, error) {
	ca := CAState(env.View)
	if ca.Active() == nil {
		return nil, env.noCA()
	}
	return ca, connectca.CheckProvider(ca.Config)
}

// InVault makes Vault sign a CSR, and returns the certificate chain as PEM.
type InVault func(csrPEM string) (string, error)

// SignLeaf signs a service's or agent's certificate. datacenters lists all that this server knows.
func SignLeaf(env *Env, args *wire.CASignRequest, datacenters []string, vault InVault) (*wire.IssuedCert, error) {
	ca, err := signingCA(env)
	if err != nil {
		return nil, err
	}
	request, err := connectca.Admit(args.CSR, ca.Config.TrustDomain(), cmp.Or(args.Datacenter, env.Datacenter), datacenters...)
	if err != nil {
		return nil, err
	}
	if err := env.may(permissionFor(request.Subject())); err != nil {
		return nil, err
	}
	var cert *wire.IssuedCert
	if ca.Config.Provider == connectca.Vault {
		cert, err = request.SignWith(vault)
	} else {
		cert, err = request.Sign(ca.Secret, env.Now, connectca.LeafTTLOf(ca.Config))
	}
	if err != nil {
		return nil, err
	}
	for _, c := range ca.Active().IntermediateCerts {
		if c = strings.TrimSpace(c) + "\n"; !strings.Contains(cert.CertPEM, c) {
			cert.CertPEM += c
		}
	}
	// Certificates are not stored. They get the latest Raft index, because clients expect it to grow.
	cert.CreateIndex, cert.ModifyIndex = env.View.LastIndex(), env.View.LastIndex()
	return cert, nil
}

// SignIntermediate signs another datacenter's intermediate CA certificate.
func SignIntermediate(env *Env, args *wire.CASignRequest, vault InVault) (string, error) {
	if err := env.may(acl.OperatorWrite); err != nil {
		return "", err
	}
	if !env.primary() { // the text begins with Consul's
		return "", fmt.Errorf("not the primary datacenter: the servers of %s have primary_datacenter = %q", env.Datacenter, env.ACL.PrimaryDatacenter)
	}
	ca, err := signingCA(env)
	if err != nil {
		return "", err
	}
	if ca.Config.Provider != connectca.Vault {
		return connectca.SignIntermediate(args.CSR, ca.Secret, ca.Config, env.Now)
	}
	if _, err := connectca.AdmitIntermediate(args.CSR, ca.Config); err != nil {
		return "", err
	}
	return vault(args.CSR)
}

// permissionFor returns the permission required to obtain a certificate, as in Consul.
func permissionFor(cert *wire.IssuedCert) acl.Right {
	switch {
	case cert.ServerURI != "":
		return acl.ACLWrite // only servers have it
	case cert.KindURI != "":
		return acl.MeshWrite
	case cert.AgentURI != "":
		return acl.NodeWrite(cert.Agent)
	default:
		return acl.ServiceWrite(cert.Service)
	}
}

// ConnectCAApply changes the CA's state. Only the leader uses it. It is not in Methods, so no other agent can call it.
var ConnectCAApply = Write[wire.CARequest, bool]{
	"ConnectCA.Apply", AnyDC, wire.ConnectCARequestType,
	func(env *Env, _ *wire.CARequest, _ *bool) (bool, error) {
		err := env.may(acl.OperatorWrite)
		return err == nil, err
	},
	func(env *Env, result any, reply *bool) error {
		if err := resultBool(env, result, reply); err != nil {
			return fmt.Errorf("write the CA state: %w", err)
		}
		return nil
	},
}
