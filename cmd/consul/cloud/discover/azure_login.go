package discover

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"strings"

	"golang.org/x/oauth2"
	"golang.org/x/oauth2/clientcredentials"

	"github.com/actor-consul/consul/actors/lib/util/textfile"
)

const (
	azureAudience       = "https://management.azure.com/"
	azureScope          = "https://management.azure.com/.default"
	azureIdentityHeader = "X-Identity-Header"
)

// azureLogin gets a token for Resource Manager from the first configured source, in Consul's order. If that source fails, no other
// is tried, because it would act as a different identity.
func azureLogin(ctx context.Context, args map[string]string) (*oauth2.Token, error) {
	if key := argOrEnv(args, "secret_access_key", "ARM_CLIENT_SECRET"); key != "" {
		app := entraApp{argOrEnv(args, "tenant_id", "ARM_TENANT_ID"), argOrEnv(args, "client_id", "ARM_CLIENT_ID"), "tenant_id and client_id"}
		return app.login(ctx, "secret_access_key or ARM_CLIENT_SECRET", url.Values{"client_secret": {key}})
	}
	app := entraApp{os.Getenv("AZURE_TENANT_ID"), os.Getenv("AZURE_CLIENT_ID"), "AZURE_TENANT_ID and AZURE_CLIENT_ID"}
	selected := cmp.Or(os.Getenv("AZURE_TOKEN_CREDENTIALS"), "prod")
	allows := func(kind string) bool { return selected == "prod" || strings.EqualFold(selected, kind) }
	environment := allows("EnvironmentCredential")
	certificate := cmp.Or(os.Getenv("AZURE_CLIENT_CERTIFICATE_PATH"), os.Getenv("AZURE_CERTIFICATE_PATH"))
	switch {
	case environment && os.Getenv("AZURE_CLIENT_SECRET") != "":
		return app.login(ctx, "AZURE_CLIENT_SECRET", url.Values{"client_secret": {os.Getenv("AZURE_CLIENT_SECRET")}})
	case environment && certificate != "":
		assertion, err := app.signAssertion(certificate)
		if err != nil {
			return nil, fmt.Errorf("cannot use the client certificate %s: %w", certificate, err)
		}
		return app.login(ctx, "the client certificate "+certificate, assertionForm(assertion))
	case environment && os.Getenv("AZURE_USERNAME") != "" && os.Getenv("AZURE_PASSWORD") != "":
		form := url.Values{"grant_type": {"password"}, "username": {os.Getenv("AZURE_USERNAME")}, "password": {os.Getenv("AZURE_PASSWORD")}}
		return app.login(ctx, "AZURE_USERNAME and AZURE_PASSWORD", form)
	case allows("WorkloadIdentityCredential") && os.Getenv("AZURE_FEDERATED_TOKEN_FILE") != "":
		assertion, err := textfile.ReadToken(os.Getenv("AZURE_FEDERATED_TOKEN_FILE"))
		if err != nil {
			return nil, fmt.Errorf("cannot read AZURE_FEDERATED_TOKEN_FILE: %w", err)
		}
		return app.login(ctx, "AZURE_FEDERATED_TOKEN_FILE", assertionForm(assertion))
	case allows("ManagedIdentityCredential"):
		return managedIdentityToken(ctx, app.client)
	}
	return nil, errors.New("AZURE_TOKEN_CREDENTIALS selects a credential that is not configured or not supported; unset the variable")
}

func assertionForm(assertion string) url.Values {
	return url.Values{"client_assertion_type": {"urn:ietf:params:oauth:client-assertion-type:jwt-bearer"}, "client_assertion": {assertion}}
}

// entraApp is an application registered in Entra ID.
type entraApp struct {
	tenant, client string
	settings       string // where both IDs are configured, for errors
}

func (a entraApp) tokenURL() string {
	authority := strings.TrimSuffix(cmp.Or(os.Getenv("AZURE_AUTHORITY_HOST"), services.entra), "/")
	return authority + "/" + url.PathEscape(a.tenant) + "/oauth2/v2.0/token"
}

// login exchanges the credential in form for a token. source names the credential in errors.
func (a entraApp) login(ctx context.Context, source string, form url.Values) (*oauth2.Token, error) {
	if a.tenant == "" || a.client == "" {
		return nil, fmt.Errorf("cannot log in with %s: also set %s", source, a.settings)
	}
	if !strings.HasPrefix(a.tokenURL(), "https://") {
		return nil, errors.New("AZURE_AUTHORITY_HOST must be an https URL, because it receives credentials")
	}
	grant := clientcredentials.Config{
		ClientID: a.client, TokenURL: a.tokenURL(), Scopes: []string{azureScope},
		EndpointParams: form, AuthStyle: oauth2.AuthStyleInParams,
	}
	token, err := grant.Token(ctx)
	if err != nil {
		return nil, fmt.Errorf("cannot log in with %s: %w", source, err)
	}
	return token, nil
}

// managedIdentityToken gets a token for the user-assigned identity with the client ID, or else for this machine's default identity.
func managedIdentityToken(ctx context.Context, client string) (*oauth2.Token, error) {
	address, header := services.metadata+"/metadata/identity/oauth2/token", http.Header{"Metadata": {"true"}}
	query := url.Values{"api-version": {"2018-02-01"}, "resource": {azureAudience}}
	if endpoint, key := os.Getenv("IDENTITY_ENDPOINT"), os.Getenv("IDENTITY_HEADER"); endpoint != "" && key != "" {
		address, header = endpoint, http.Header{azureIdentityHeader: {key}} // App Service and Container Apps
		query.Set("api-version", "2019-08-01")
	}
	if client != "" {
		query.Set("client_id", client)
	}
	token, err := metadataToken(ctx, address+"?"+query.Encode(), header)
	if err != nil {
		return nil, fmt.Errorf("cannot get a managed identity token: %w; assign an identity to this machine (AZURE_CLIENT_ID selects one "+
			"of several), or set tenant_id, client_id and secret_access_key", err)
	}
	return token, nil
}
