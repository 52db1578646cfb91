package authmethod

import (
	"crypto/x509"
	"errors"
	"fmt"
	"strings"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
)

// Kubernetes is the configuration of an auth method that trusts the service accounts of a cluster of
// Kubernetes. The names of its fields are Consul's.
type Kubernetes struct {
	Host              string // of the API: host, host:port, or a URL
	CACert            string // the authority that signs the certificate of the API, in PEM
	ServiceAccountJWT string // proves to the API that Consul may review tokens
}

// serviceAccount is what selectors look into.
type (
	kubernetesFields struct {
		ServiceAccount serviceAccount `bexpr:"serviceaccount"`
	}
	serviceAccount struct {
		Namespace *string `bexpr:"namespace"`
		Name      *string `bexpr:"name"`
		UID       *string `bexpr:"uid"`
	}
)

func (c *Kubernetes) check() error {
	switch {
	case c.Host == "":
		return errors.New("Config.Host is required")
	case c.CACert == "":
		return errors.New("Config.CACert is required")
	case !x509.NewCertPool().AppendCertsFromPEM([]byte(c.CACert)):
		return errors.New("error parsing kubernetes ca cert: data does not contain any valid certificates")
	case c.ServiceAccountJWT == "":
		return errors.New("Config.ServiceAccountJWT is required")
	}
	if err := CheckToken(c.ServiceAccountJWT); err != nil {
		return fmt.Errorf("Config.ServiceAccountJWT is not a valid JWT: %w", err)
	}
	return nil
}

// CheckToken returns an error if text does not have the form of a JWT. The API of Kubernetes checks its
// signature, of whatever kind that is.
func CheckToken(text string) error {
	_, err := jwt.ParseSigned(text, append([]jose.SignatureAlgorithm{jose.HS256, jose.HS384, jose.HS512}, algorithms...))
	return err
}

// Blank implements Method.
func (c *Kubernetes) Blank() *Identity {
	return &Identity{Fields: kubernetesFields{}, Variables: map[string]string{
		"serviceaccount.namespace": "", "serviceaccount.name": "", "serviceaccount.uid": "",
	}}
}

// accountIdentity returns the identity of a service account. The API leaves out what is empty.
func accountIdentity(namespace, name, uid string) *Identity {
	id := &Identity{Variables: map[string]string{}}
	known := func(variable, value string) *string {
		if value == "" {
			return nil
		}
		id.Variables["serviceaccount."+variable] = value
		return &value
	}
	id.Fields = kubernetesFields{serviceAccount{known("namespace", namespace), known("name", name), known("uid", uid)}}
	return id
}

// TokenReview is what the API of Kubernetes says about a token. It has the fields of
// authentication.k8s.io/v1 that matter here.
type TokenReview struct {
	Status struct {
		Authenticated bool
		Error         string
		User          struct{ Username, UID string }
	}
}

// Account returns the namespace and the name of the service account that a token belongs to.
func (r *TokenReview) Account() (namespace, name string, err error) {
	s := &r.Status
	switch {
	case s.Error != "":
		return "", "", fmt.Errorf("lookup failed: %s", s.Error)
	case !s.Authenticated:
		return "", "", errors.New("lookup failed: service account jwt not valid")
	}
	parts := strings.Split(s.User.Username, ":") // system:serviceaccount:NAMESPACE:NAME
	if len(parts) != 4 || parts[0] != "system" || parts[1] != "serviceaccount" {
		return "", "", errors.New("lookup failed: username returned is not a service account")
	}
	return parts[2], parts[3], nil
}

// ServiceAccount is a service account of Kubernetes.
type ServiceAccount struct {
	Metadata struct{ Annotations map[string]string }
}

// serviceNameAnnotation is the annotation with which a service account chooses another name.
const serviceNameAnnotation = "consul.hashicorp.com/service-name"

// Identity returns the identity of a service account, whose token has been reviewed.
func (r *TokenReview) Identity(account *ServiceAccount) (*Identity, error) {
	namespace, name, err := r.Account()
	if err != nil {
		return nil, err
	}
	if other, ok := account.Metadata.Annotations[serviceNameAnnotation]; ok {
		name = other
	}
	return accountIdentity(namespace, name, r.Status.User.UID), nil
}
