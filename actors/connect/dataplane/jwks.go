package dataplane

import (
	"encoding/base64"
	"fmt"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/connect/dataplane/traffic"
	"github.com/actor-consul/consul/actors/lib/util/textfile"
)

// jwksProblems checks the local JWKS of each required provider as it is now.
func jwksProblems(providers []*traffic.Provider) (problems []error) {
	for _, p := range providers {
		if set := p.JSONWebKeySet; set != nil && set.Local != nil {
			if err := checkJWKS(set.Local); err != nil {
				problems = append(problems, fmt.Errorf("requests that require a JWT from provider %q are denied: %w", p.Name, err))
			}
		}
	}
	return problems
}

func checkJWKS(local *api.LocalJWKS) error {
	source := "JSONWebKeySet.Local.JWKS"
	text, err := base64.StdEncoding.DecodeString(local.JWKS)
	if local.Filename != "" {
		source = "the JWKS file " + local.Filename
		text, err = textfile.ReadCredential(local.Filename)
	}
	if err == nil {
		_, err = traffic.KeysIn(text)
	}
	if err != nil {
		return fmt.Errorf("%s cannot be used: %w", source, err)
	}
	return nil
}
