package configentry

import (
	"errors"
	"fmt"

	"github.com/hashicorp/consul/api"
)

func checkTerminatingGateway(e *api.TerminatingGatewayConfigEntry) error {
	if e.CredentialInjection != nil {
		return errors.New("credential injection is not supported: remove CredentialInjection")
	}
	seen := map[string]bool{}
	for _, s := range e.Services {
		switch {
		case s.Name == "":
			return errors.New("Service name cannot be blank.")
		case seen[s.Name]:
			return fmt.Errorf("Service %q was specified more than once within a namespace", s.Name)
		case (s.CertFile != "" || s.KeyFile != "") && (s.CAFile == "" || s.CertFile == "" || s.KeyFile == ""):
			return fmt.Errorf("Service %q must have a CertFile, CAFile, and KeyFile specified for TLS origination", s.Name)
		case s.Credential != nil:
			return fmt.Errorf("credential injection is not supported: remove Credential from service %q", s.Name)
		case s.SNI != "" && s.CAFile == "":
			return fmt.Errorf("Service %q has SNI without CAFile: add CAFile to connect over TLS, or remove SNI to connect without it", s.Name)
		}
		seen[s.Name] = true
	}
	return nil
}

func terminatingGatewayConflicts(stored Stored, name string, _, _ *api.TerminatingGatewayConfigEntry) error {
	return checkGatewayName(stored, name, api.TerminatingGateway, api.IngressGateway)
}
