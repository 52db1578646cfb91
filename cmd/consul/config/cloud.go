package config

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/actor-consul/consul/messages/lazyregexp"
	"github.com/actor-consul/consul/messages/secret"
)

// CloudQuery is an entry of retry_join that asks a provider for the addresses of agents, such as
// "provider=aws tag_key=role tag_value=consul". Its arguments may be credentials: only String may be shown.
type CloudQuery struct {
	Provider  string
	Arguments map[string]string // without the provider
}

// cloudArguments are the providers that an agent can ask, and their arguments: true for those that are secret.
var cloudArguments = map[string]map[string]bool{
	"aws": {
		"region": false, "tag_key": false, "tag_value": false, "addr_type": false, "endpoint": false, "service": false,
		"access_key_id": true, "secret_access_key": true, "session_token": true,
	},
	"azure": {
		"tenant_id": false, "client_id": false, "subscription_id": false, "secret_access_key": true,
		"tag_name": false, "tag_value": false, "resource_group": false, "vm_scale_set": false, "msft_telemetry_opt_in": false,
	},
	"gce": {"project_name": false, "zone_pattern": false, "tag_value": false, "label_key": false, "label_value": false, "credentials_file": false},
	"k8s": {"kubeconfig": false, "namespace": false, "label_selector": false, "field_selector": false, "host_network": false},
}

// CloudProviders lists the supported providers, for messages.
func CloudProviders() string { return strings.Join(slices.Sorted(maps.Keys(cloudArguments)), ", ") }

// misplacedSecret matches a secret inside another argument's value, where String would show it. A template with an empty variable
// produces one: "client_id= secret_access_key=…".
var misplacedSecret = lazyregexp.New(`(secret_access_key|session_token)=`)

// cloudPattern finds the provider in an entry. Consul's syntax permits quotes around both words.
var cloudPattern = lazyregexp.New(`(?:^|[\s"])provider"?\s*=`)

// isCloudQuery reports whether an entry of retry_join asks a provider. No address has an equals sign, but a template may.
func isCloudQuery(entry string) bool {
	return cloudPattern().MatchString(entry) || strings.Contains(entry, "=") && !strings.Contains(entry, "{{")
}

// ParseCloudQuery reads an entry of retry_join. It returns nil for an address. Errors do not show values.
func ParseCloudQuery(entry string) (*CloudQuery, error) {
	if !isCloudQuery(entry) {
		return nil, nil
	}
	arguments := map[string]string{}
	for rest := strings.TrimSpace(entry); rest != ""; {
		key, after, err := cloudWord(rest, "= ")
		if err != nil {
			return nil, err
		}
		after, found := strings.CutPrefix(after, "=")
		if !found || key == "" {
			return nil, errors.New("is not a list of key=value; put values with spaces in double quotes")
		}
		value, after, err := cloudWord(strings.TrimSpace(after), " ")
		if err != nil {
			return nil, fmt.Errorf("%w in the value of %s", err, key)
		}
		if match := misplacedSecret().FindStringSubmatch(value); match != nil {
			return nil, fmt.Errorf(`has %s inside the value of %s; separate arguments with spaces, and write an empty value as ""`, match[1], key)
		}
		if _, twice := arguments[key]; twice {
			return nil, fmt.Errorf("has %s twice", key)
		}
		arguments[key], rest = value, after
	}
	q := &CloudQuery{Provider: arguments["provider"], Arguments: arguments}
	if delete(arguments, "provider"); q.Provider == "" {
		return nil, errors.New("has no provider")
	}
	return q, nil
}

// cloudWord returns the first word of text and what follows it without leading spaces. A word is quoted as in Go, or ends
// before one of the characters in ends.
func cloudWord(text, ends string) (word, rest string, err error) {
	end := strings.IndexAny(text, ends)
	if strings.HasPrefix(text, `"`) {
		quoted, err := strconv.QuotedPrefix(text)
		if err != nil {
			return "", "", errors.New("has an unterminated double quote or escape sequence")
		}
		word, _ = strconv.Unquote(quoted) // QuotedPrefix has checked it
		return word, strings.TrimLeft(text[len(quoted):], " "), nil
	}
	if end < 0 {
		return text, "", nil
	}
	return strings.TrimSpace(text[:end]), strings.TrimLeft(text[end:], " "), nil
}

// String returns the query without its secrets, and without arguments that the program does not know.
func (q *CloudQuery) String() string {
	words := []string{"provider=" + q.Provider}
	for _, key := range slices.Sorted(maps.Keys(q.Arguments)) {
		value := q.Arguments[key]
		if isSecret, known := cloudArguments[q.Provider][key]; isSecret || !known {
			value = secret.Hidden
		} else if key == "endpoint" {
			value = secret.HideURL(value)
		} else if strings.ContainsAny(value, ` "\`) {
			value = strconv.Quote(value)
		}
		words = append(words, key+"="+value)
	}
	return strings.Join(words, " ")
}

// Supported reports whether an agent can ask the provider.
func (q *CloudQuery) Supported() bool { return cloudArguments[q.Provider] != nil }

// check returns what is wrong with the arguments, and which of them have no effect.
func (q *CloudQuery) check() (unknown []string, err error) {
	for _, key := range slices.Sorted(maps.Keys(q.Arguments)) {
		if _, known := cloudArguments[q.Provider][key]; !known {
			unknown = append(unknown, key)
		}
	}
	switch args := q.Arguments; q.Provider {
	case "aws":
		switch {
		case args["tag_key"] == "" || args["tag_value"] == "":
			err = errors.New("needs tag_key and tag_value, the tag of the instances to join")
		case args["service"] != "" && args["service"] != "ec2":
			err = errors.New("supports only service=ec2; for ECS tasks, use addresses or a DNS name")
		case !slices.Contains([]string{"", "private_v4", "public_v4", "public_v6"}, args["addr_type"]):
			err = errors.New("has an invalid addr_type; use private_v4, public_v4 or public_v6")
		case (args["access_key_id"] == "") != (args["secret_access_key"] == ""):
			err = errors.New("has only one of access_key_id and secret_access_key; set both, or neither to use the environment or the instance role")
		}
	case "azure":
		byTag := args["tag_name"] != "" && args["tag_value"] != "" && args["resource_group"]+args["vm_scale_set"] == ""
		byScaleSet := args["resource_group"] != "" && args["vm_scale_set"] != "" && args["tag_name"]+args["tag_value"] == ""
		if !byTag && !byScaleSet {
			err = errors.New("needs either tag_name and tag_value, or resource_group and vm_scale_set")
		}
	case "gce":
		switch _, invalid := regexp.Compile(args["zone_pattern"]); {
		case (args["label_key"] == "") != (args["label_value"] == ""):
			err = errors.New("has only one of label_key and label_value; set both")
		case args["tag_value"] == "" && args["label_key"] == "":
			err = errors.New("needs tag_value, or label_key and label_value, to select the instances to join")
		case invalid != nil:
			err = errors.New("has an invalid zone_pattern; use a regular expression such as us-west1-.*")
		case strings.HasPrefix(strings.TrimSpace(args["credentials_file"]), "{"):
			err = errors.New("has JSON in credentials_file; save it to a file, and set the file's path")
		}
	case "k8s":
		if _, wrong := strconv.ParseBool(args["host_network"]); args["host_network"] != "" && wrong != nil {
			err = errors.New("has a host_network that is neither true nor false")
		}
	}
	return unknown, err
}

// ShownJoins returns entries of retry_join without secrets.
func ShownJoins(entries []string) []string {
	shown := slices.Clone(entries)
	for i, entry := range entries {
		if q, err := ParseCloudQuery(entry); err != nil {
			shown[i] = secret.Hidden
		} else if q != nil {
			shown[i] = q.String()
		}
	}
	return shown
}
