package s3

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"

	"github.com/minio/minio-go/v7"

	"github.com/actor-consul/consul/actors/lib/util/platform"
)

// remedies says what to do about errors that storages answer with, by their codes.
var remedies = map[string]string{
	"AccessDenied":                   "allow the credentials s3:PutObject, s3:GetObject, s3:AbortMultipartUpload and s3:DeleteObject for the archives, s3:ListBucket for the bucket, and kms:GenerateDataKey and kms:Decrypt for a KMS key",
	"AllAccessDisabled":              "ask the operator of the storage why the account is disabled",
	"InvalidAccessKeyId":             "the storage does not know the access key ID; check the credentials, and that they are of this storage",
	"SignatureDoesNotMatch":          "the secret access key does not belong to the access key ID; check both",
	"ExpiredToken":                   "the credentials have expired; get new ones",
	"InvalidToken":                   "the session token is invalid; get new credentials",
	"RequestTimeTooSkewed":           "the clocks of this machine and of the storage differ; set them by NTP",
	"NoSuchBucket":                   "create the bucket, or correct its name; the snapshot agent does not create it",
	"AuthorizationHeaderMalformed":   "set the region of the bucket",
	"InvalidRegion":                  "set the region of the bucket",
	"PermanentRedirect":              "the bucket is at another endpoint; set its region, or its endpoint",
	"XMinioStorageFull":              "the storage is full; make room, or keep fewer archives",
	"XMinioAdminBucketQuotaExceeded": "the bucket is full; raise its quota, or keep fewer archives",
	"QuotaExceeded":                  "the bucket is full; raise its quota, or keep fewer archives",
	"KMS.DisabledException":          "enable the key of the encryption",
	"KMS.NotFoundException":          "correct the key of the encryption",
}

// explain returns an error that says what has failed with which object, why, and what to do about it. Its text has no secret,
// also if the storage has repeated one. It wraps only the end of the context: the caller asks other servers too, and must not
// take a connection that has failed for one of theirs.
func (b *Bucket) explain(ctx context.Context, doing, key string, err error) error {
	switch ended := ctx.Err(); {
	case errors.Is(ended, context.DeadlineExceeded):
		return fmt.Errorf("%s %s: %w; the S3 service or the network is too slow", doing, b.Place(key), ended)
	case ended != nil:
		return fmt.Errorf("%s %s: %w", doing, b.Place(key), ended)
	}
	hide := b.hider()
	remedy, code := "", ""
	if answer := minio.ToErrorResponse(err); answer.StatusCode != 0 {
		remedy, code = remedies[answer.Code], answer.Code+": "
		if remedy == "" && answer.StatusCode == http.StatusInsufficientStorage {
			remedy = remedies["XMinioStorageFull"]
		}
		b.keys.Expire() // the credentials file may have new ones
	} else {
		remedy = networkRemedy(err)
	}
	if remedy != "" {
		remedy = "; " + remedy
	}
	return errors.New(hide.Replace(fmt.Sprintf("%s %s: %s%s%s", doing, b.Place(key), code, err, remedy)))
}

// networkRemedy says what to do if the storage cannot be reached.
func networkRemedy(err error) string {
	var dns *net.DNSError
	var timeout net.Error
	text := err.Error()
	switch {
	case errors.Is(err, platform.ErrConnRefused):
		return "nothing listens there: is the storage running, and the endpoint right?"
	case errors.As(err, &dns):
		return "the host is unknown: check the endpoint, the region and DNS"
	case errors.As(err, new(x509.UnknownAuthorityError)):
		return "this machine does not trust the authority of the storage: add that to the system's, or name its file in SSL_CERT_FILE"
	case strings.Contains(text, "server gave HTTP response to HTTPS client"):
		return "the storage speaks no HTTPS: begin the endpoint with http://"
	case errors.As(err, &timeout) && timeout.Timeout():
		return "the storage has stopped answering: check it and the network"
	default:
		return ""
	}
}

// hider returns what replaces the secrets of the credentials in a text.
func (b *Bucket) hider() *strings.Replacer {
	var pairs []string
	if v, err := b.keys.GetWithContext(nil); err == nil {
		for _, secret := range []string{v.SecretAccessKey, v.SessionToken} {
			if secret != "" {
				pairs = append(pairs, secret, "<hidden>")
			}
		}
	}
	return strings.NewReplacer(pairs...)
}
