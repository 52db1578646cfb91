package backup

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/consul/api"
	"github.com/hashicorp/go-hclog"

	"github.com/actor-consul/consul/actors/agent/logs"
	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/cmd/consul/cloud/s3"
	"github.com/actor-consul/consul/cmd/consul/command/snapshot"
	"github.com/actor-consul/consul/cmd/consul/config"
)

// snapshotAgentCommand saves the state of the servers again and again.
type snapshotAgentCommand struct {
	cli.HTTPCommand
	files      cli.List
	recipients snapshot.RecipientSettings
	config.SnapshotAgent
}

func newSnapshotAgentCommand(ui cli.UI) cli.Command {
	c := &snapshotAgentCommand{HTTPCommand: cli.NewHTTPCommand(ui, cli.Usage{
		Name:    "snapshot agent",
		Summary: "Save snapshots periodically",
		About: `
Saves and verifies a snapshot every -interval, and deletes the cluster's oldest
ones. Snapshots are written to -local-path as consul-TIME-CLUSTER.snap or, with
-aws-s3-bucket, to S3 or compatible storage. Several clusters can share either.
With -interval=0, it saves one snapshot and exits, which suits cron. With
-age-recipient or -age-recipients-file, snapshots are encrypted, and their
names end in .snap.age.

For high availability, run it on several machines. The instance that holds the
lock saves snapshots; another takes over if that one exits or fails
-max-failures times in a row. Each instance registers a service whose checks
report whether it is alive and whether snapshots are being saved.

Settings can also be in a snapshot_agent block of a configuration file, which
"consul agent" ignores. Flags override the file, and the file overrides the
environment. With ACLs, the token needs acl:write, and write access to the
lock key, the service, and sessions on the agent's node.`,
		Example: `
$ consul snapshot agent -interval=1h -retain=48 -local-path=/var/backups/consul
2016/11/16 21:21:13 [INFO]  Snapshot agent running
2016/11/16 21:21:13 [INFO]  Waiting to obtain leadership...
2016/11/16 21:21:13 [INFO]  Obtained leadership
2016/11/16 21:21:13 [INFO]  Saved snapshot 1479360073448728784: index=8419 bytes=5141 …

$ consul snapshot agent -aws-s3-bucket=backups -aws-s3-endpoint=https://s3.example.com`,
	})}
	defaults, _, err := config.LoadSnapshotAgent(nil)
	if err != nil {
		panic("consul: the defaults of the snapshot agent: " + err.Error())
	}
	c.SnapshotAgent = *defaults
	c.FlagHint = snapshotAgentHint
	c.ServerFlags()
	c.Flags.Var(&c.files, "config-file", "read settings from `FILE` (.json or .hcl); can be repeated")
	c.Flags.Var(&c.files, "config-dir", "read settings from the .json and .hcl files in `DIR`; can be repeated")
	s := &c.Snapshot
	c.Flags.DurationVar(&s.Interval, "interval", s.Interval, "save a snapshot every `DURATION`; 0 saves one and exits")
	c.Flags.IntVar(&s.Retain, "retain", s.Retain, "keep the cluster's latest `N` snapshots; 0 keeps all")
	c.Flags.IntVar(&s.MaxFailures, "max-failures", s.MaxFailures, "hand over to another snapshot agent after `N` consecutive failures; 0 never does")
	c.Flags.StringVar(&s.LockKey, "lock-key", s.LockKey, "lock `KEY`, shared by all snapshot agents in a datacenter")
	c.Flags.StringVar(&s.Service, "service", s.Service, "register as the service `NAME`; empty disables registration")
	c.Flags.DurationVar(&s.DeregisterAfter, "deregister-after", s.DeregisterAfter, "deregister the service after it has been critical for `DURATION`; 0 never does")
	c.Flags.StringVar(&c.LocalStorage.Path, "local-path", c.LocalStorage.Path, "save to the directory `DIR`")
	c.Flags.StringVar(&c.Log.Level, "log-level", strings.ToLower(c.Log.Level), "minimum log `LEVEL`: trace, debug, info, warn or error")
	c.Flags.BoolVar(&c.Log.EnableSyslog, "syslog", false, "also log to syslog")
	c.Flags.StringVar(&c.Log.SyslogFacility, "syslog-facility", c.Log.SyslogFacility, "syslog `FACILITY`")
	c.Flags.StringVar(&c.MetricsFile, "metrics-file", "", "write metrics to `FILE` in Prometheus format")
	c.recipients.AddFlags(c.Flags)
	c.loginFlags()
	c.storageFlags()
	return c
}

func (c *snapshotAgentCommand) loginFlags() {
	l := &c.Login
	c.Flags.StringVar(&l.AuthMethod, "login-auth-method", "", "log in with the auth method `NAME` instead of using a token")
	c.Flags.StringVar((*string)(&l.BearerToken), "login-bearer-token", "", "bearer `TOKEN` for the login; visible to other users of this machine")
	c.Flags.StringVar(&l.BearerTokenFile, "login-bearer-token-file", "", "read the bearer token for the login from `FILE`")
	c.Flags.Var((*cli.Pairs)(&l.Meta), "login-meta", "add `KEY=VALUE` to the login token's description; can be repeated")
}

func (c *snapshotAgentCommand) storageFlags() {
	a := &c.AWSStorage
	c.Flags.StringVar(&c.Snapshot.ScratchPath, "local-scratch-path", "", "stage snapshots in `DIR` before uploading them (default the system's temporary directory)")
	c.Flags.StringVar(&a.Bucket, "aws-s3-bucket", "", "save to `BUCKET` in S3 or compatible storage instead of -local-path")
	c.Flags.StringVar(&a.Region, "aws-s3-region", "", "`REGION` of the bucket; required unless -aws-s3-endpoint is set")
	c.Flags.StringVar(&a.Endpoint, "aws-s3-endpoint", "", "`URL` of the S3 endpoint (default $"+s3EndpointEnv+", or the region's endpoint)")
	c.Flags.StringVar(&a.KeyPrefix, "aws-s3-key-prefix", a.KeyPrefix, "object key `PREFIX`")
	c.Flags.StringVar(&a.StaticName, "aws-s3-static-snapshot-name", "", "overwrite the object `KEY` each time, for a versioned bucket")
	c.Flags.BoolVar(&a.ForcePathStyle, "aws-s3-force-path-style", false, "use path-style URLs, even with Amazon S3")
	c.Flags.BoolVar(&a.Encryption, "aws-s3-server-side-encryption", false, "enable server-side encryption")
	c.Flags.BoolVar(&a.EnableKMS, "aws-s3-enable-kms", false, "enable server-side encryption with KMS")
	c.Flags.StringVar(&a.KMSKey, "aws-s3-kms-key", "", "KMS key `ID`")
	c.Flags.StringVar(&a.AccessKeyID, "aws-access-key-id", "", "AWS access key `ID` (default $AWS_ACCESS_KEY_ID, or ~/.aws/credentials)")
	c.Flags.StringVar((*string)(&a.SecretAccessKey), "aws-secret-access-key", "", "AWS `SECRET` access key; visible to other users of this machine (default $AWS_SECRET_ACCESS_KEY)")
	c.Flags.StringVar((*string)(&a.SessionToken), "aws-session-token", "", "AWS session `TOKEN`, for temporary credentials (default $AWS_SESSION_TOKEN)")
}

// s3EndpointEnv is the environment variable for the endpoint.
const s3EndpointEnv = "AWS_S3_ENDPOINT"

// snapshotAgentHint is the FlagHint of the snapshot agent, for flags of Consul Enterprise.
func snapshotAgentHint(name string) string {
	remedy := ""
	switch prefix, _, _ := strings.Cut(name, "-"); {
	case prefix == "azure", prefix == "gcs", prefix == "google":
		remedy = "this storage is not supported; save to -aws-s3-bucket, or to -local-path and copy the archives from there"
	case name == "aws-role-arn", name == "aws-role-session-name", name == "aws-web-identity-token-file", name == "aws-sts-endpoint", name == "aws-iam-endpoint":
		remedy = "the snapshot agent assumes only the role of an AWS profile; set role_arn and source_profile in the shared config file"
	default:
		return cli.HTTPFlagHint(name)
	}
	return fmt.Sprintf("no flag -%s: %s", name, remedy)
}

// Run implements cli.Command.
func (c *snapshotAgentCommand) Run(args []string) int {
	if _, ok := c.Parse(args, 0, 0); !ok {
		return 1
	}
	if err := c.load(); err != nil {
		return c.Failed("Error reading the configuration: %s", err)
	}
	if err := c.check(); err != nil {
		return c.UsageError(err)
	}
	store, err := c.openStore()
	if err != nil {
		return c.UsageError(err)
	}
	c.warnAboutEmptyValues()
	destinations := logs.NewDestinations(&errorWriter{c.UI}, false)
	defer destinations.Flush()
	log, err := newSnapshotLog(destinations, c.Log.Level, c.Log.SyslogFacility, c.Log.EnableSyslog)
	if err != nil {
		return c.UsageError(err)
	}
	agent, end, ok := c.connectAgent(log)
	if !ok {
		return 1
	}
	defer end()
	r := &snapshotRunner{
		agent: agent, explain: c.HTTP.Explain, stale: c.HTTP.Stale, lockKey: c.Snapshot.LockKey, source: &source{agent: agent}, store: store, log: log,
		schedule: snapshotSchedule{interval: c.Snapshot.Interval, maxFailures: c.Snapshot.MaxFailures},
	}
	if c.MetricsFile != "" {
		r.metrics = &snapshotMetrics{path: c.MetricsFile}
	}
	ctx, stop := cli.SignalContext()
	defer stop()
	if c.Snapshot.Interval == 0 {
		if !r.saveOnce(ctx) {
			return 1
		}
		return 0
	}
	c.runDaemon(ctx, r)
	return 0
}

// openStore returns the store for the archives.
func (c *snapshotAgentCommand) openStore() (snapshotStore, error) {
	recipients, err := c.recipients.Load()
	if err != nil {
		return nil, err
	}
	a := &c.AWSStorage
	if a.Bucket == "" {
		return archiveStore{dir: c.LocalStorage.Path, retain: c.Snapshot.Retain, recipients: recipients}, existingDir("-local-path", c.LocalStorage.Path)
	}
	if c.Snapshot.ScratchPath != "" {
		if err := existingDir("-local-scratch-path", c.Snapshot.ScratchPath); err != nil {
			return nil, err
		}
	}
	contentType := "application/gzip"
	if len(recipients) > 0 {
		contentType = "application/octet-stream"
	}
	bucket, err := s3.Open(s3.Config{
		Bucket: a.Bucket, Region: a.Region, Endpoint: cmp.Or(a.Endpoint, os.Getenv(s3EndpointEnv)), PathStyle: a.ForcePathStyle,
		AccessKeyID: a.AccessKeyID, SecretAccessKey: a.SecretAccessKey.Reveal(), SessionToken: a.SessionToken.Reveal(),
		Encrypt: a.Encryption, KMS: a.EnableKMS, KMSKey: a.KMSKey, ContentType: contentType,
	})
	return &remoteStore{
		bucket: bucket, folder: folderOf(a.KeyPrefix), static: a.StaticName, scratch: c.Snapshot.ScratchPath, retain: c.Snapshot.Retain,
		recipients: recipients,
	}, err
}

// existingDir returns an error if the path of a flag is not a directory.
func existingDir(flag, path string) error {
	info, err := os.Stat(path)
	if err == nil && !info.IsDir() {
		err = fmt.Errorf("%s is not a directory", path)
	}
	if err != nil {
		return fmt.Errorf("%s must be an existing directory: %w", flag, err)
	}
	return nil
}

// connectAgent returns a client for the agent, which logs in if there is an auth method. The caller must call end.
func (c *snapshotAgentCommand) connectAgent(log hclog.Logger) (agent *api.Client, end func(), ok bool) {
	cfg := c.HTTP.Config()
	if agent, ok = c.Connect(cfg); !ok || c.Login.AuthMethod == "" {
		return agent, func() {}, ok
	}
	own := c.HTTP.Config()
	visitor, ok := c.Connect(own)
	if !ok {
		return nil, nil, false
	}
	own.HttpClient.Transport = &cli.ChangingTransport{Next: own.HttpClient.Transport, Change: func(r *http.Request) {
		if r.URL.Path == "/v1/acl/login" {
			r.Header.Del("X-Consul-Token") // that of the environment may have expired
		}
	}}
	login := newLogin(visitor, cfg.HttpClient.Transport, &c.SnapshotAgent)
	cfg.HttpClient.Transport = login
	return agent, func() {
		if err := login.end(); err != nil {
			log.Warn("Failed to delete the login token", "error", err)
		}
	}, true
}

// runDaemon runs the snapshot agent, and its service if it has one, until ctx ends.
func (c *snapshotAgentCommand) runDaemon(ctx context.Context, r *snapshotRunner) {
	if c.Snapshot.Service != "" {
		host, _ := os.Hostname() // the ID stays the same, so that a snapshot agent that was killed finds its service again
		r.service = &snapshotService{
			agent: r.agent, log: r.log, name: c.Snapshot.Service, id: strings.TrimSuffix(c.Snapshot.Service+":"+host, ":"),
			deregisterAfter: c.Snapshot.DeregisterAfter, news: make(chan snapshotHealth, 1),
			age: backupAge{agent: r.agent, source: r.source, store: r.store, lockKey: r.lockKey, interval: c.Snapshot.Interval, started: time.Now()},
		}
		done := make(chan struct{})
		go func() { defer close(done); r.service.run(ctx) }()
		defer func() { <-done }()
	}
	r.run(ctx)
}

// load reads the configuration files, and applies the flags again, which override them.
func (c *snapshotAgentCommand) load() error {
	given, meta := map[string]string{}, c.Login.Meta
	c.Flags.Visit(func(f *flag.Flag) { given[f.Name] = f.Value.String() })
	loaded, warnings, err := config.LoadSnapshotAgent(c.files)
	for _, w := range warnings {
		c.UI.Warn("WARNING: " + cli.PrintableLines(w.String()))
	}
	if err != nil {
		return err
	}
	c.SnapshotAgent = *loaded
	c.HTTP.Stale = loaded.Snapshot.Stale
	if len(meta) > 0 {
		c.Login.Meta = meta
	}
	if !c.recipients.IsSet() {
		c.recipients = snapshot.RecipientSettings{Keys: loaded.Snapshot.AgeRecipients, Files: loaded.Snapshot.AgeRecipientsFiles}
	}
	repeatable := []string{"config-file", "config-dir", "login-meta", "age-recipient", "age-recipients-file"}
	for name, value := range given {
		if !slices.Contains(repeatable, name) {
			if err := c.Flags.Set(name, value); err != nil {
				return err
			}
		}
	}
	f := c.HTTP
	if f.Token == "" && f.TokenFile == "" {
		f.Token = loaded.Token.Reveal()
	}
	for flag, value := range map[*string]string{
		&f.Addr: loaded.HTTPAddr, &f.Datacenter: loaded.Datacenter, &f.CAFile: loaded.CAFile, &f.CAPath: loaded.CAPath,
		&f.ClientCert: loaded.CertFile, &f.ClientKey: loaded.KeyFile, &f.TLSServer: loaded.TLSServer,
	} {
		*flag = cmp.Or(*flag, value)
	}
	return nil
}

// check returns an error if the settings make no sense.
func (c *snapshotAgentCommand) check() error {
	s := c.Snapshot
	switch {
	case s.Interval < 0 || s.DeregisterAfter < 0:
		return errors.New("-interval and -deregister-after cannot be negative")
	case s.Retain < 0 || s.MaxFailures < 0:
		return errors.New("-retain and -max-failures cannot be negative")
	case s.Interval > 0 && s.LockKey == "":
		return errors.New("-lock-key cannot be empty")
	case s.Interval > 0 && c.HTTP.Datacenter != "":
		return errors.New("-datacenter needs -interval=0: the lock and the service are always in the local agent's datacenter")
	case c.lacksBucket() && !c.HasLocalPath && !cli.IsGiven(c.Flags, "local-path"):
		return errors.New("the S3 bucket name is empty or missing: set -aws-s3-bucket or aws_storage.s3_bucket, or pass -local-path to save to a directory")
	case c.Login.AuthMethod != "" && c.Login.BearerToken == "" && c.Login.BearerTokenFile == "":
		return errors.New("-login-auth-method needs -login-bearer-token-file")
	default:
		return nil
	}
}

// lacksBucket reports whether there are S3 settings, but no bucket. An empty s3_bucket alone is Consul's documented default.
func (c *snapshotAgentCommand) lacksBucket() bool {
	a := c.AWSStorage
	defaults := config.AWSStorage{KeyPrefix: c.Flags.Lookup("aws-s3-key-prefix").DefValue}
	a.KeyPrefix = cmp.Or(a.KeyPrefix, defaults.KeyPrefix)
	return a.Bucket == "" && (a != defaults || cli.IsGiven(c.Flags, "aws-s3-bucket"))
}

// warnAboutEmptyValues reports valid values that change what is saved or where, and may come from an unset variable.
func (c *snapshotAgentCommand) warnAboutEmptyValues() {
	if c.lacksBucket() {
		c.UI.Warn("WARNING: the S3 bucket name is empty or missing, so snapshots are saved to " + c.LocalStorage.Path)
	}
	risky := []string{"aws-s3-endpoint", "aws-s3-key-prefix", "aws-s3-kms-key", "aws-s3-static-snapshot-name", "datacenter", "http-addr", "metrics-file"}
	c.Flags.Visit(func(f *flag.Flag) {
		if slices.Contains(risky, f.Name) && f.Value.String() == "" {
			c.UI.Warn("WARNING: -" + f.Name + " is empty; check for an unset variable")
		}
	})
}
