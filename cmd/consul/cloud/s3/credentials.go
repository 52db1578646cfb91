package s3

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/actor-consul/consul/cmd/consul/cloud/aws"
)

// findCredentials returns the keys of the configuration, else those of the environment, else those of the files that AWS's
// programs share. It asks no metadata service of a machine or a container, whose answer depends on where the program runs: such a
// request would go to whatever has that address in the network.
func findCredentials(cfg *Config) (*credentials.Credentials, error) {
	if cfg.AccessKeyID != "" || cfg.SecretAccessKey != "" {
		if cfg.AccessKeyID == "" || cfg.SecretAccessKey == "" {
			return nil, errors.New("the configuration has only one of access_key_id and secret_access_key; set both, or neither to use the environment")
		}
		return credentials.NewStaticV4(cfg.AccessKeyID, cfg.SecretAccessKey, cfg.SessionToken), nil
	}
	keys := credentials.New(&localKeys{region: cfg.Region}) // reads the files again after a rejection: see Bucket.explain
	switch _, err := keys.GetWithContext(nil); {
	case errors.Is(err, aws.ErrMachineRole):
		return nil, fmt.Errorf("no S3 credentials: %w, so set access_key_id and secret_access_key, or AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY,"+
			" or put them in the credentials file", err)
	case err != nil:
		return nil, fmt.Errorf("no S3 credentials: %w", err)
	}
	return keys, nil
}

// renewBefore is how long before their expiry credentials are renewed.
const renewBefore = 5 * time.Minute

// localKeys provides aws.LocalKeys to the S3 client.
type localKeys struct {
	region string
	keys   aws.Credentials
}

// IsExpired implements credentials.Provider.
func (l *localKeys) IsExpired() bool {
	return !l.keys.HasKeys() || l.keys.CanExpire && time.Until(l.keys.Expires) < renewBefore
}

// Retrieve implements credentials.Provider.
func (l *localKeys) Retrieve() (credentials.Value, error) { return l.RetrieveWithCredContext(nil) }

// RetrieveWithCredContext implements credentials.Provider.
func (l *localKeys) RetrieveWithCredContext(*credentials.CredContext) (_ credentials.Value, err error) {
	l.keys, err = aws.LocalKeys(context.Background(), l.region)
	return credentials.Value{
		AccessKeyID: l.keys.AccessKeyID, SecretAccessKey: l.keys.SecretAccessKey, SessionToken: l.keys.SessionToken,
		SignerType: credentials.SignatureV4,
	}, err
}
