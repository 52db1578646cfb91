package vault

import (
	"fmt"
	"os"
	"strconv"

	"github.com/actor-consul/consul/actors/lib/pki/connectca"
)

// environment maps settings to the variables of Vault's own client. The settings of a group belong together: if the CA
// configuration has one of them, none is read from the environment.
var environment = []map[string]string{
	{"Namespace": "VAULT_NAMESPACE"},
	{"CAFile": "VAULT_CACERT", "CAPath": "VAULT_CAPATH"},
	{"CertFile": "VAULT_CLIENT_CERT", "KeyFile": "VAULT_CLIENT_KEY"},
	{"TLSServerName": "VAULT_TLS_SERVER_NAME"},
}

// withEnvironment returns a copy of the CA's settings, with the missing ones taken from this server's environment.
func withEnvironment(config map[string]any) (map[string]any, error) {
	settings := connectca.Settings(config)
	for _, group := range environment {
		configured := false
		for name := range group {
			configured = configured || text(settings, name) != ""
		}
		for name, variable := range group {
			if !configured {
				settings[name] = os.Getenv(variable)
			}
		}
	}
	if value := os.Getenv("VAULT_SKIP_VERIFY"); value != "" && text(settings, "TLSSkipVerify") == "" {
		skip, err := strconv.ParseBool(value)
		if err != nil {
			return nil, fmt.Errorf("invalid VAULT_SKIP_VERIFY %q: expected true or false", value)
		}
		settings["TLSSkipVerify"] = skip
	}
	return settings, nil
}
