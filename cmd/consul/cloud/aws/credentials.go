package aws

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	sdk "github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials/endpointcreds"
	"github.com/aws/smithy-go/logging"
)

// Credentials are the keys of a user or of a role.
type Credentials = sdk.Credentials

// ErrMachineRole is the error of LocalKeys if only the role of this machine or container could provide credentials.
var ErrMachineRole = errors.New("instance roles are not supported")

// Given returns the credentials that the user has given. Without them, it uses the environment, the shared files, or the role of this
// machine, container or pod. A profile's role is assumed in region, unless the environment or the profile has a region.
func Given(ctx context.Context, region, id, secret, session string) (Credentials, error) {
	if id != "" {
		return Credentials{AccessKeyID: id, SecretAccessKey: secret, SessionToken: session}, nil
	}
	return findKeys(ctx, region, true)
}

// LocalKeys returns the credentials of the environment or the shared files. It never queries a metadata service.
func LocalKeys(ctx context.Context, region string) (Credentials, error) {
	return findKeys(ctx, region, false)
}

// findKeys uses the first source that names an identity. If that source fails, no other is tried, because it would act as a different
// identity.
func findKeys(ctx context.Context, region string, machineRole bool) (Credentials, error) {
	if keys, err := envKeys(); err != nil || keys.HasKeys() {
		return keys, err
	}
	var p profile
	defer p.removeCopies()
	switch err := p.load(ctx); {
	case err != nil:
		return Credentials{}, err
	case p.RoleARN == "" && p.Credentials.HasKeys(): // keys beside a role only serve to assume that role
		return p.Credentials, nil
	case p.RoleARN == "" && p.CredentialProcess != "":
		return runProcess(ctx, p.command())
	case !machineRole && !p.logsIn():
		return Credentials{}, fmt.Errorf("the profile %q does not exist, or has no keys and no credential_process; %w", p.Profile, ErrMachineRole)
	}
	// These are blank if they are set, and the SDK would sign with them.
	if err := errors.Join(os.Unsetenv("AWS_ACCESS_KEY_ID"), os.Unsetenv("AWS_ACCESS_KEY")); err != nil {
		return Credentials{}, err
	}
	source, options := "the environment, the AWS config files or the instance role", p.options()
	if p.logsIn() { // takes precedence over a pod's web identity
		source, options = fmt.Sprintf("the profile %q", p.Profile), append(options, config.WithSharedConfigProfile(p.Profile))
	}
	cfg, err := config.LoadDefaultConfig(ctx, append(options,
		config.WithDefaultRegion(region), config.WithLogger(logging.Nop{}), config.WithHTTPClient(client()),
		config.WithDefaultsMode(sdk.DefaultsModeLegacy), // "auto" would query the metadata service
		config.WithEndpointCredentialOptions(func(o *endpointcreds.Options) { o.HTTPClient = client() }),
	)...)
	if err != nil {
		return Credentials{}, fmt.Errorf("cannot use %s: %w; correct or remove that setting in the AWS_* variables or the profile", source, err)
	}
	if !machineRole && usesMetadata(cfg.Credentials) {
		return Credentials{}, fmt.Errorf("%s needs the role of this machine or container; %w", source, ErrMachineRole)
	}
	keys, err := cfg.Credentials.Retrieve(ctx)
	if err != nil {
		return Credentials{}, fmt.Errorf("no credentials from %s: %w", source, withoutSecrets(err))
	}
	return keys, nil
}

// usesMetadata reports whether a provider starts from the role of this machine or container.
func usesMetadata(provider sdk.CredentialsProvider) bool {
	chain, ok := provider.(sdk.CredentialProviderSource)
	return !ok || slices.Contains(chain.ProviderSources(), sdk.CredentialSourceIMDS) || slices.Contains(chain.ProviderSources(), sdk.CredentialSourceHTTP)
}

// envKeys returns the access key in the environment, if any. The SDK would ignore half a key.
func envKeys() (Credentials, error) {
	keys := Credentials{
		AccessKeyID: env("AWS_ACCESS_KEY_ID", "AWS_ACCESS_KEY"), SecretAccessKey: env("AWS_SECRET_ACCESS_KEY", "AWS_SECRET_KEY"),
		SessionToken: env("AWS_SESSION_TOKEN"),
	}
	if (keys.AccessKeyID == "") != (keys.SecretAccessKey == "") {
		return Credentials{}, errors.New("the environment has only one of AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY; set both, or neither to use the credentials file")
	}
	return keys, nil
}

// env returns the first of the environment variables that is set, without surrounding whitespace such as a Windows line ending.
func env(keys ...string) string {
	for _, key := range keys {
		if value := strings.TrimSpace(os.Getenv(key)); value != "" {
			return value
		}
	}
	return ""
}
