package discover

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"

	"golang.org/x/oauth2"

	"github.com/actor-consul/consul/cmd/consul/cloud/fetch"
	"github.com/actor-consul/consul/messages/secret"
)

// maxPages stops a listing whose pages never end.
const maxPages = 1000

// serviceURLs holds the base URLs of the Google Cloud and Azure services.
type serviceURLs struct{ metadata, compute, resourceManager string }

// services is a variable so that tests can replace every address with a mock's.
var services = serviceURLs{
	metadata:        "http://169.254.169.254",
	compute:         "https://compute.googleapis.com",
	resourceManager: "https://management.azure.com",
}

// metadataTransport ignores HTTP_PROXY: a proxy would see the tokens in plain text, or return its own machine's identity.
var metadataTransport = &http.Transport{DisableKeepAlives: true}

// restAPI is a JSON API with bearer tokens. It serves one lookup, so each lookup reads the current credentials.
type restAPI struct {
	login      func(context.Context) (*oauth2.Token, error)
	permission string // named in the error for a denied request
	token      secret.Text
}

// eachPage requests the pages of a listing. visit returns the next page's URL, or "" after the last page.
func eachPage[Page any](ctx context.Context, api *restAPI, first string, visit func(*Page) string) error {
	address := first
	for range maxPages {
		body, err := api.get(ctx, address)
		if hasStatus(err, http.StatusUnauthorized) && api.token != "" { // the token has expired or was revoked
			api.token = ""
			body, err = api.get(ctx, address)
		}
		if err != nil {
			return err
		}
		var page Page
		if err := json.Unmarshal(body, &page); err != nil {
			return fmt.Errorf("invalid response: %w", err)
		}
		if address = visit(&page); address == "" {
			return nil
		}
		if origin(address) != origin(first) {
			return fmt.Errorf("the link to the next page leads away from %s, and would expose the access token", origin(first))
		}
	}
	return fmt.Errorf("the response has more than %d pages", maxPages)
}

// origin returns a URL's scheme and host, without the default HTTPS port. It returns "" for an invalid URL.
func origin(address string) string {
	u, err := url.Parse(address)
	if err != nil {
		return ""
	}
	if u.Scheme == "https" && u.Port() == "443" {
		u.Host = u.Hostname()
	}
	return u.Scheme + "://" + u.Host
}

// get requests a URL, and logs in first if there is no token.
func (a *restAPI) get(ctx context.Context, address string) ([]byte, error) {
	client := &http.Client{Transport: lookupTransport{ctx, http.DefaultTransport}}
	if a.token == "" {
		token, err := a.login(context.WithValue(ctx, oauth2.HTTPClient, client))
		if err != nil {
			return nil, err
		}
		a.token = secret.Text(token.AccessToken)
	}
	body, err := get(ctx, client, address, http.Header{"Authorization": {"Bearer " + a.token.Reveal()}}, maxAnswer)
	if hasStatus(err, http.StatusForbidden) {
		err = fmt.Errorf("%w (required permission: %s)", err, a.permission)
	}
	return body, err
}

func hasStatus(err error, status int) bool {
	failure, ok := errors.AsType[*statusError](err)
	return ok && failure.status == status
}

// get returns a response's body. Its errors omit the URL, which is long and contains page tokens.
func get(ctx context.Context, client *http.Client, address string, header http.Header, limit int) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return nil, secret.URLError(err)
	}
	req.Header = header
	body, err := fetch.Body(client, req, limit)
	if failed, ok := errors.AsType[*url.Error](err); ok {
		err = failed.Err
	}
	return body, err
}

// getMetadata queries this machine's metadata service.
func getMetadata(ctx context.Context, address string, header http.Header) ([]byte, error) {
	return get(ctx, &http.Client{Transport: lookupTransport{ctx, metadataTransport}}, address, header, maxSmallResponse)
}

// metadataToken requests an access token from this machine's metadata service.
func metadataToken(ctx context.Context, address string, header http.Header) (*oauth2.Token, error) {
	body, err := getMetadata(ctx, address, header)
	if err != nil {
		return nil, err
	}
	var response struct {
		AccessToken secret.Text `json:"access_token"`
	}
	if json.Unmarshal(body, &response) != nil || response.AccessToken == "" {
		return nil, errors.New("the response contains no access token")
	}
	return &oauth2.Token{AccessToken: response.AccessToken.Reveal()}, nil
}
