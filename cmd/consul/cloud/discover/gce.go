package discover

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"

	"golang.org/x/oauth2"
	"golang.org/x/oauth2/google"

	"github.com/actor-consul/consul/actors/lib/util/textfile"
)

const (
	gceScope = "https://www.googleapis.com/auth/compute.readonly"
	// gceFields selects the fields of gcePage. Full instances are large, and their metadata can contain secrets.
	gceFields = "items/*/instances(status,tags/items,networkInterfaces/networkIP),nextPageToken,unreachables"
)

// gcePage is a response of instances.aggregatedList.
type gcePage struct {
	Items         map[string]struct{ Instances []gceInstance } // by "zones/NAME"
	Unreachables  []string
	NextPageToken string
}

type gceInstance struct {
	Status            string
	Tags              struct{ Items []string }
	NetworkInterfaces []struct{ NetworkIP string }
}

// findGCE returns the first private address of each running instance with a network tag, a label or both. It lists all zones
// together, because a request for each of more than 100 zones would exceed the lookup's timeout.
func findGCE(ctx context.Context, args map[string]string) ([]string, error) {
	zones, err := regexp.Compile("^(?:" + cmp.Or(args["zone_pattern"], ".*") + ")$")
	if err != nil {
		return nil, fmt.Errorf("invalid zone_pattern: %w", err)
	}
	project, err := gceProject(ctx, args["project_name"])
	if err != nil {
		return nil, err
	}
	query := url.Values{"fields": {gceFields}, "returnPartialSuccess": {"true"}}
	if args["label_key"] != "" { // the API documents filters for labels, but not for network tags
		query.Set("filter", fmt.Sprintf("labels.%s=%q", args["label_key"], args["label_value"]))
	}
	list := services.compute + "/compute/v1/projects/" + url.PathEscape(project) + "/aggregated/instances?" + query.Encode()
	api := &restAPI{
		permission: "compute.instances.list, with the compute-ro access scope on an instance",
		login:      func(ctx context.Context) (*oauth2.Token, error) { return gceLogin(ctx, args["credentials_file"]) },
	}
	var addrs, unreachable []string
	err = eachPage(ctx, api, list, func(page *gcePage) string {
		addrs, unreachable = append(addrs, page.addresses(zones, args["tag_value"])...), append(unreachable, page.Unreachables...)
		if page.NextPageToken == "" {
			return ""
		}
		return list + "&pageToken=" + url.QueryEscape(page.NextPageToken)
	})
	if err != nil {
		return nil, fmt.Errorf("cannot list the instances in project %s: %w", project, err)
	}
	if len(addrs) == 0 && len(unreachable) > 0 {
		return nil, fmt.Errorf("no running instance matches, and Compute Engine cannot reach %.*s", maxReason, strings.Join(unreachable, ", "))
	}
	return addrs, nil
}

func (p *gcePage) addresses(zones *regexp.Regexp, tag string) (addrs []string) {
	for _, zone := range slices.Sorted(maps.Keys(p.Items)) {
		if !zones.MatchString(path.Base(zone)) {
			continue
		}
		for _, instance := range p.Items[zone].Instances {
			if instance.Status == "RUNNING" && len(instance.NetworkInterfaces) > 0 && (tag == "" || slices.Contains(instance.Tags.Items, tag)) {
				addrs = append(addrs, instance.NetworkInterfaces[0].NetworkIP)
			}
		}
	}
	return withoutEmpty(addrs)
}

// gceMetadata returns the URL and the header of a request to the metadata server.
func gceMetadata(key string) (string, http.Header) {
	base := services.metadata
	if host := os.Getenv("GCE_METADATA_HOST"); host != "" {
		base = "http://" + host
	}
	return base + "/computeMetadata/v1/" + key, http.Header{"Metadata-Flavor": {"Google"}}
}

// gceProject returns the configured project, or else this instance's project.
func gceProject(ctx context.Context, configured string) (string, error) {
	if configured != "" {
		return configured, nil
	}
	address, header := gceMetadata("project/project-id")
	project, err := getMetadata(ctx, address, header)
	if err != nil {
		return "", fmt.Errorf("cannot read the project from the metadata server: %w; set project_name in the query", err)
	}
	return strings.TrimSpace(string(project)), nil
}

// gceLogin gets a token with the file, or else with Application Default Credentials. It does not use google.FindDefaultCredentials,
// whose metadata requests cannot be cancelled, and which remembers a failed probe until the process exits.
func gceLogin(ctx context.Context, file string) (*oauth2.Token, error) {
	if file = cmp.Or(file, os.Getenv("GOOGLE_APPLICATION_CREDENTIALS"), gcloudCredentialsFile()); file != "" {
		token, err := gceFileToken(ctx, file)
		if err != nil {
			return nil, fmt.Errorf("cannot log in with the credentials file: %w; check credentials_file, GOOGLE_APPLICATION_CREDENTIALS "+
				"or gcloud's application default credentials", err)
		}
		return token, nil
	}
	address, header := gceMetadata("instance/service-accounts/default/token")
	token, err := metadataToken(ctx, address, header)
	if err != nil {
		return nil, fmt.Errorf("cannot get a token from the metadata server: %w; attach a service account to the instance, or set credentials_file", err)
	}
	return token, nil
}

// gcloudCredentialsFile returns the file written by `gcloud auth application-default login`, or "" if there is none.
func gcloudCredentialsFile() string {
	dir := filepath.Join(os.Getenv("HOME"), ".config")
	if runtime.GOOS == "windows" {
		dir = os.Getenv("APPDATA")
	}
	file := filepath.Join(dir, "gcloud", "application_default_credentials.json")
	if _, err := os.Stat(file); err != nil || !filepath.IsAbs(file) {
		return ""
	}
	return file
}

// gceFileToken accepts every type of credentials, because the file is part of the agent's configuration.
func gceFileToken(ctx context.Context, file string) (*oauth2.Token, error) {
	if strings.HasPrefix(strings.TrimSpace(file), "{") { // the error for a missing file would show the key
		return nil, errors.New("expected a path, but found JSON")
	}
	text, err := textfile.ReadCredential(file)
	if err != nil {
		return nil, err
	}
	var header struct {
		Type           google.CredentialsType
		Web, Installed json.RawMessage // an OAuth client's file: the library would start an interactive login, and panic
	}
	if json.Unmarshal(text, &header) != nil || header.Type == "" || header.Web != nil || header.Installed != nil {
		return nil, fmt.Errorf("%s is not a JSON service account key or credential configuration", file)
	}
	credentials, err := google.CredentialsFromJSONWithType(ctx, text, header.Type, gceScope)
	if err != nil {
		return nil, err
	}
	return credentials.TokenSource.Token()
}
