package discover

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strconv"
	"strings"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore"
	"github.com/Azure/azure-sdk-for-go/sdk/azcore/policy"
	"github.com/Azure/azure-sdk-for-go/sdk/azidentity"
	"golang.org/x/oauth2"

	"github.com/actor-consul/consul/actors/lib/util/textfile"
)

const (
	azureScope          = "https://management.azure.com/.default"
	azureIdentityHeader = "X-Identity-Header"
)

// azureLogin gets a token for Resource Manager.
func azureLogin(ctx context.Context, args map[string]string) (*oauth2.Token, error) {
	source, credential, err := azureCredential(ctx, args)
	if err != nil {
		return nil, fmt.Errorf("cannot log in with %s: %w", source, err)
	}
	request, remedy := policy.TokenRequestOptions{Scopes: []string{azureScope}}, ""
	if _, managed := credential.(*azidentity.ManagedIdentityCredential); managed {
		request.Claims = "{}" // bypasses the SDK's process-wide cache, which would return a rejected token again
		remedy = "; assign an identity to this machine (AZURE_CLIENT_ID selects one of several), or set tenant_id, client_id and secret_access_key"
	}
	token, err := credential.GetToken(ctx, request)
	if err != nil {
		reason, _, _ := strings.Cut(err.Error(), "\nraw message was") // the SDK quotes an invalid response, which may contain a token
		reason, _, _ = strings.Cut(reason, ". To troubleshoot")
		return nil, fmt.Errorf("cannot log in with %s: %s%s", source, strings.Join(strings.Fields(reason), " "), remedy)
	}
	return &oauth2.Token{AccessToken: token.Token}, nil
}

// azureCredential returns the first configured credential in Consul's order, and its name for errors. The SDK's default chain would skip
// one that is broken, and act as a different identity.
func azureCredential(ctx context.Context, args map[string]string) (source string, c azcore.TokenCredential, err error) {
	options := loginOptions(ctx, http.DefaultTransport)
	if key := argOrEnv(args, "secret_access_key", "ARM_CLIENT_SECRET"); key != "" {
		source = "secret_access_key or ARM_CLIENT_SECRET"
		tenant, client := argOrEnv(args, "tenant_id", "ARM_TENANT_ID"), argOrEnv(args, "client_id", "ARM_CLIENT_ID")
		if tenant == "" || client == "" {
			return source, nil, errors.New("also set tenant_id and client_id")
		}
		c, err = azidentity.NewClientSecretCredential(tenant, client, key,
			&azidentity.ClientSecretCredentialOptions{ClientOptions: options, DisableInstanceDiscovery: true})
		return source, c, err
	}
	tenant, client := os.Getenv("AZURE_TENANT_ID"), os.Getenv("AZURE_CLIENT_ID")
	selected := cmp.Or(os.Getenv("AZURE_TOKEN_CREDENTIALS"), "prod")
	allows := func(kind string) bool { return selected == "prod" || strings.EqualFold(selected, kind) }
	environment, hasSecret := allows("EnvironmentCredential"), os.Getenv("AZURE_CLIENT_SECRET") != ""
	certificate := cmp.Or(os.Getenv("AZURE_CLIENT_CERTIFICATE_PATH"), os.Getenv("AZURE_CERTIFICATE_PATH"))
	switch {
	case environment && !hasSecret && certificate != "":
		source = "the client certificate " + certificate
		c, err = certificateCredential(tenant, client, certificate, options)
	case environment && (hasSecret || os.Getenv("AZURE_USERNAME") != "" && os.Getenv("AZURE_PASSWORD") != ""):
		source = "AZURE_CLIENT_SECRET, or AZURE_USERNAME and AZURE_PASSWORD"
		c, err = azidentity.NewEnvironmentCredential(&azidentity.EnvironmentCredentialOptions{ClientOptions: options, DisableInstanceDiscovery: true})
	case allows("WorkloadIdentityCredential") && os.Getenv("AZURE_FEDERATED_TOKEN_FILE") != "":
		source = "AZURE_FEDERATED_TOKEN_FILE"
		read := func(context.Context) (string, error) {
			return textfile.ReadToken(os.Getenv("AZURE_FEDERATED_TOKEN_FILE"))
		}
		c, err = azidentity.NewClientAssertionCredential(tenant, client, read,
			&azidentity.ClientAssertionCredentialOptions{ClientOptions: options, DisableInstanceDiscovery: true})
	case allows("ManagedIdentityCredential"):
		managed := &azidentity.ManagedIdentityCredentialOptions{ClientOptions: loginOptions(ctx, metadataTransport)}
		if client != "" {
			managed.ID = azidentity.ClientID(client)
		}
		c, err = azidentity.NewManagedIdentityCredential(managed)
		return "the managed identity", c, err
	default:
		return "AZURE_TOKEN_CREDENTIALS", nil, errors.New("it selects a credential that is not configured or not supported; unset the variable")
	}
	if tenant == "" || client == "" {
		err = errors.New("also set AZURE_TENANT_ID and AZURE_CLIENT_ID")
	}
	return source, c, err
}

// certificateCredential reads a certificate and its key from one PEM or PKCS #12 file.
func certificateCredential(tenant, client, file string, options azcore.ClientOptions) (azcore.TokenCredential, error) {
	data, err := textfile.ReadCredential(file)
	if err != nil {
		return nil, err
	}
	var password []byte
	if !bytes.Contains(data, []byte("-----BEGIN")) {
		password = []byte(cmp.Or(os.Getenv("AZURE_CLIENT_CERTIFICATE_PASSWORD"), os.Getenv("AZURE_CERTIFICATE_PASSWORD")))
	}
	certs, key, err := azidentity.ParseCertificates(data, password)
	if err != nil {
		return nil, fmt.Errorf("%w; check AZURE_CLIENT_CERTIFICATE_PASSWORD, or use a PEM file with the certificate and its unencrypted key", err)
	}
	sendChain, _ := strconv.ParseBool(os.Getenv("AZURE_CLIENT_SEND_CERTIFICATE_CHAIN"))
	return azidentity.NewClientCertificateCredential(tenant, client, certs, key,
		&azidentity.ClientCertificateCredentialOptions{ClientOptions: options, DisableInstanceDiscovery: true, SendCertificateChain: sendChain})
}

// loginOptions make a credential send its requests through a lookupTransport, which already retries them.
func loginOptions(ctx context.Context, base http.RoundTripper) azcore.ClientOptions {
	return azcore.ClientOptions{Retry: policy.RetryOptions{MaxRetries: -1}, Transport: sender(func(req *http.Request) (*http.Response, error) {
		resp, err := lookupTransport{ctx, base}.RoundTrip(req)
		if err == nil {
			resp.Body = http.MaxBytesReader(nil, resp.Body, maxSmallResponse)
		}
		return resp, err
	})}
}
