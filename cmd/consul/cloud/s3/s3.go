// Package s3 keeps files in a bucket of S3 or of a storage that is compatible with it.
package s3

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/encrypt"
)

const (
	amazon  = "https://s3.amazonaws.com" // the client finds the address of the region
	retries = 3                          // of one request; the caller tries again later
)

// DefaultStall is the time after which a connection without any progress counts as broken.
const DefaultStall = time.Minute

// Config says where the bucket is, and how to reach it.
type Config struct {
	Bucket   string // required
	Region   string // required without Endpoint; else the default is us-east-1, the usual one of other storages
	Endpoint string // a URL, or host:port for HTTPS; the default is the region of Amazon

	// Keys are optional: see findCredentials.
	AccessKeyID, SecretAccessKey, SessionToken string

	PathStyle bool   // the bucket is always in the path, also at Amazon
	Encrypt   bool   // the storage encrypts with its own key
	KMS       bool   // the storage encrypts with a key of its key management
	KMSKey    string // the ID of that key; empty: the default one

	ContentType string        // of the objects; default application/octet-stream
	Stall       time.Duration // default DefaultStall
}

// Bucket is a client for one bucket. Its errors name the cause and a remedy, and no secret.
type Bucket struct {
	client      *minio.Client
	keys        *credentials.Credentials
	name        string
	contentType string
	encryption  encrypt.ServerSide
}

// Open returns a client for a bucket. It sends no request.
func Open(cfg Config) (*Bucket, error) {
	host, secure, err := parseEndpoint(&cfg)
	if err != nil {
		return nil, err
	}
	keys, err := findCredentials(&cfg)
	if err != nil {
		return nil, err
	}
	transport, err := newTransport(secure, cfg.Stall)
	if err != nil {
		return nil, err
	}
	lookup := minio.BucketLookupAuto
	if cfg.PathStyle {
		lookup = minio.BucketLookupPath
	}
	b := &Bucket{keys: keys, name: cfg.Bucket, contentType: cfg.ContentType}
	b.client, err = minio.New(host, &minio.Options{
		Creds: keys, Secure: secure, Transport: transport, Region: cfg.Region, BucketLookup: lookup, MaxRetries: retries,
	})
	if err != nil {
		return nil, fmt.Errorf("invalid S3 endpoint %q: %w", cfg.Endpoint, err)
	}
	b.client.SetS3EnableDualstack(false) // many private networks reach only the plain address of a region
	switch {
	case cfg.KMS || cfg.KMSKey != "":
		b.encryption, err = encrypt.NewSSEKMS(cfg.KMSKey, nil)
	case cfg.Encrypt:
		b.encryption = encrypt.NewSSE()
	}
	return b, err
}

// parseEndpoint returns the host of the endpoint, and completes cfg.
func parseEndpoint(cfg *Config) (host string, secure bool, err error) {
	text := cfg.Endpoint
	switch {
	case text == "" && cfg.Region == "":
		return "", false, errors.New("missing bucket region; for S3-compatible storage outside AWS, set an endpoint instead")
	case text == "":
		text = amazon
	case !strings.Contains(text, "://"):
		text = "https://" + text
	}
	if cfg.Region == "" {
		cfg.Region = "us-east-1"
	}
	u, err := url.Parse(text)
	if err != nil || u.User != nil { // the error has the URL, which may have a password
		return "", false, errors.New("the S3 endpoint must be a URL without credentials, such as https://s3.example.com")
	}
	if u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || strings.Trim(u.Path, "/") != "" || u.RawQuery != "" {
		return "", false, fmt.Errorf("the S3 endpoint %q must have the form https://host:port; set the bucket separately", cfg.Endpoint)
	}
	return u.Host, u.Scheme == "https", nil
}

// Put uploads a file.
func (b *Bucket) Put(ctx context.Context, key string, f *os.File) error {
	info, err := f.Stat()
	if err != nil {
		return err
	}
	_, err = b.client.PutObject(ctx, b.name, key, io.NewSectionReader(f, 0, info.Size()), info.Size(), minio.PutObjectOptions{
		ContentType: b.contentType, ServerSideEncryption: b.encryption,
		SendContentMd5: true, // buckets with Object Lock refuse objects and parts without a sum
	})
	if err != nil {
		return b.explain(ctx, "write", key, err)
	}
	return nil
}

// Compare reads an object, and returns an error if it is not the same as a file. This proves more than the sums that storages
// return for an upload, which not all of them compute from what they have stored.
func (b *Bucket) Compare(ctx context.Context, key string, f *os.File) error {
	info, err := f.Stat()
	if err != nil {
		return err
	}
	want, err := sum(io.NewSectionReader(f, 0, info.Size()))
	if err != nil {
		return err
	}
	object, err := b.client.GetObject(ctx, b.name, key, minio.GetObjectOptions{})
	if err != nil {
		return b.explain(ctx, "read back", key, err)
	}
	defer object.Close()
	got, err := sum(object)
	if err != nil {
		return b.explain(ctx, "read back", key, err)
	}
	if got != want {
		return fmt.Errorf("the data read back for %s differs from what was uploaded: check the S3 service and any proxies in between", b.Place(key))
	}
	return nil
}

func sum(r io.Reader) (s [sha256.Size]byte, err error) {
	h := sha256.New()
	_, err = io.Copy(h, r)
	return [sha256.Size]byte(h.Sum(nil)), err
}

// Names returns the names of the objects in a folder that begin with start. The folder ends with a slash, or is empty.
func (b *Bucket) Names(ctx context.Context, folder, start string) ([]string, error) {
	ctx, cancel := context.WithCancel(ctx) // ends the goroutine behind the list
	defer cancel()
	var names []string
	for object := range b.client.ListObjects(ctx, b.name, minio.ListObjectsOptions{Prefix: folder + start}) {
		if object.Err != nil {
			return nil, b.explain(ctx, "list", folder, object.Err)
		}
		if name := strings.TrimPrefix(object.Key, folder); !strings.Contains(name, "/") { // else it stands for a folder
			names = append(names, name)
		}
	}
	return names, ctx.Err()
}

// Modified returns when an object was written, or the zero time if it does not exist.
func (b *Bucket) Modified(ctx context.Context, key string) (time.Time, error) {
	info, err := b.client.StatObject(ctx, b.name, key, minio.StatObjectOptions{})
	if minio.ToErrorResponse(err).Code == minio.NoSuchKey {
		return time.Time{}, nil
	}
	if err != nil {
		return time.Time{}, b.explain(ctx, "read", key, err)
	}
	return info.LastModified, nil
}

// Remove deletes an object. It does not matter whether the object exists.
func (b *Bucket) Remove(ctx context.Context, key string) error {
	if err := b.client.RemoveObject(ctx, b.name, key, minio.RemoveObjectOptions{}); err != nil {
		return b.explain(ctx, "delete", key, err)
	}
	return nil
}

// Place returns the address of an object as the usual programs for S3 write it.
func (b *Bucket) Place(key string) string { return "s3://" + b.name + "/" + key }
