// Package version has the versions of the program.
//
// There are two. Build.Version is the version of this project. Compat is the version of Consul
// whose API the program serves. The command line, the API and the node meta
// consul-version show Compat, since clients and scripts compare it.
package version

import (
	"cmp"
	"regexp"
	"runtime/debug"
	"strings"
	"time"
)

const (
	// Compat is the version of Consul whose API this program serves. It is X.Y.Z without
	// any suffix, since clients compare it. It must stay below 2.1 until the features behind that
	// version's feature gates exist: Consul's servers enable a gate once every server reports 2.1.
	Compat = "2.0.4"

	// Program is the name of this project, as its packages have it.
	Program = "actor-consul"

	// next is the version of this project that the source will become. It counts for a program
	// that was built from a commit without a version.
	next = "0.10.0"
)

// The versions of the protocol between agents: the default, and the supported range.
const (
	ProtocolDefault = 2
	ProtocolMin     = 2
	ProtocolMax     = 3
)

// These variables override what the Go tool records, which is nothing with -buildvcs=false. `make build` sets them:
//
//	-ldflags '-X github.com/actor-consul/consul/cmd/consul/version.linkedVersion=1.2.0'
var (
	linkedVersion  string // with or without a leading v
	linkedRevision string // as in Build.Revision
	linkedDate     string // RFC 3339
)

// revisionLength is how much of a commit's hash is shown.
const revisionLength = 8

// unknownDate is the build date if the real one is unknown. It is a valid time, since
// clients parse it. Consul uses the same value.
const unknownDate = "1970-01-01T00:00:01Z"

// Build identifies the source that the program was built from.
type Build struct {
	Version  string // semantic version of this project: that of the tag, else next with the suffix -dev
	Revision string // short commit hash, with +CHANGES if the work tree had changes; "" if unknown
	Date     string // RFC 3339, of the commit
}

// ReadBuild returns the build information from the linker and the Go tool. The revision is empty if neither has
// recorded one, as in a test.
func ReadBuild() Build {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		info = &debug.BuildInfo{}
	}
	return build(info.Main.Version, info.Settings).override(linkedVersion, linkedRevision, linkedDate)
}

// override returns b with the fields replaced for which a value is given.
func (b Build) override(version, revision, date string) Build {
	b.Version, b.Revision = cmp.Or(strings.TrimPrefix(version, "v"), b.Version), cmp.Or(revision, b.Revision)
	b.setCommit("", time.RFC3339, date)
	return b
}

// untagged matches the version that the Go tool makes up for a commit without a tag, from the
// time and the hash of the commit.
var untagged = regexp.MustCompile(`[-.](\d{14})-([0-9a-f]{12})(\+dirty)?$`)

// build returns the build of a program whose main module has a version, such as v0.2.0. The Go tool
// finds it in the tags of the repository, or makes one up from the commit.
func build(tag string, settings []debug.BuildSetting) Build {
	b := Build{Version: next + "-dev", Date: unknownDate}
	if commit := untagged.FindStringSubmatch(tag); commit != nil { // `go install` of a commit stores no settings
		b.setCommit(commit[2], "20060102150405", commit[1])
	} else if tagged := strings.TrimPrefix(tag, "v"); tag != tagged {
		b.Version = tagged
	}
	vcs := map[string]string{}
	for _, s := range settings {
		vcs[s.Key] = s.Value
	}
	b.setCommit(vcs["vcs.revision"], time.RFC3339, vcs["vcs.time"])
	if vcs["vcs.modified"] == "true" && b.Revision != "" {
		b.Revision += "+CHANGES"
	}
	return b
}

// setCommit sets what is known about the commit.
func (b *Build) setCommit(hash, layout, date string) {
	if hash != "" {
		b.Revision = hash[:min(revisionLength, len(hash))]
	}
	if t, err := time.Parse(layout, date); err == nil {
		b.Date = t.UTC().Format(time.RFC3339)
	}
}
