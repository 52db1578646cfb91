package secret

import (
	"reflect"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages/keyname"
)

var typeRules = map[reflect.Type]rule{
	reflect.TypeFor[Text](): asText, reflect.TypeFor[Headers](): asText, reflect.TypeFor[URL](): asURL, reflect.TypeFor[Args](): asArgs,
}

// apiFields lists the credentials in the types of Consul's client module, which cannot have our tags.
var apiFields = map[reflect.Type]map[string]rule{
	reflect.TypeFor[api.InlineCertificateConfigEntry]():  {"PrivateKey": asText},
	reflect.TypeFor[api.LocalJWKS]():                     {"JWKS": asText}, // the keys may be symmetric
	reflect.TypeFor[api.RemoteJWKS]():                    {"URI": asURL},
	reflect.TypeFor[api.HTTPHeaderModifiers]():           {"Add": asText, "Set": asText},
	reflect.TypeFor[api.HTTPHeaderFilter]():              {"Add": asText, "Set": asText},
	reflect.TypeFor[api.IntentionHTTPHeaderPermission](): {"Exact": asText}, // an API key that grants access
}

// fieldRule returns the rule for a struct field. An unknown tag value hides the whole field.
func fieldRule(owner reflect.Type, f reflect.StructField) rule {
	switch f.Tag.Get("secret") {
	case "":
		return apiFields[owner][f.Name]
	case "url":
		return asURL
	case "args":
		return asArgs
	}
	return asText
}

// publicKeys are the keys of free-form objects whose strings are shown, in lower case and without underscores. A key that is
// missing here is hidden with everything below it, so an omission costs information and never a secret.
var publicKeys = strings.Fields(`
	type name prefix service tag state datacenter filter

	protocol bindaddress balanceinboundconnections balanceoutboundconnections envoydnsdiscoverytype envoyprometheusbindaddr
	envoystatsbindaddr interval baseejectiontime mode

	clusterid leafcertttl intermediatecertttl rootcertttl rotationperiod privatekeytype rootcert namespace rootpkipath
	intermediatepkipath rootpkinamespace intermediatepkinamespace cafile capath certfile tlsservername mountpath role`)

// objectKeys are the keys of free-form objects whose values are objects with public keys.
var objectKeys = []string{"passivehealthcheck", "meshgateway", "authmethod", "params"}

// keyRule returns the rule for a value in a free-form object.
func keyRule(key string) rule {
	if utf8.RuneCountInString(key) != len(key) { // only ASCII spellings are public
		return asText
	}
	switch key = keyname.Fold(key); {
	case key == "address":
		return asURL
	case slices.Contains(publicKeys, key):
		return publicKey
	case slices.Contains(objectKeys, key):
		return freeForm
	}
	return asText
}
