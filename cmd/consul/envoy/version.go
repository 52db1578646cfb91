package envoy

import (
	"context"
	"fmt"
	"os/exec"
	"regexp"
	"strconv"
	"time"

	"github.com/actor-consul/consul/actors/lib/mesh"
)

// versionPattern finds the version in what `envoy --version` prints: "envoy  version: COMMIT/1.40.0/Clean/RELEASE/BoringSSL".
var versionPattern = regexp.MustCompile(`\b(\d+)\.(\d+)\.(\d+)`)

// Version asks an Envoy for its version.
func Version(ctx context.Context, binary string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	out, err := exec.CommandContext(ctx, binary, "--version").Output()
	if err != nil {
		return "", fmt.Errorf("%s --version: %w", binary, err)
	}
	version := versionPattern.FindString(string(out))
	if version == "" {
		return "", fmt.Errorf("%s --version did not print a version: is this Envoy?", binary)
	}
	return version, nil
}

// CheckVersion returns an error for a version that is too old, and a note for one that is newer than any tested.
func CheckVersion(version string) (note string, err error) {
	parts := versionPattern.FindStringSubmatch(version)
	if parts == nil {
		return "", fmt.Errorf("invalid Envoy version %q", version)
	}
	major, minor := numbers(parts)
	_, newest := numbers(versionPattern.FindStringSubmatch(mesh.EnvoyVersions[0]))
	_, oldest := numbers(versionPattern.FindStringSubmatch(mesh.EnvoyVersions[len(mesh.EnvoyVersions)-1]))
	switch {
	case major == 1 && minor < oldest || major < 1:
		return "", fmt.Errorf("Envoy version %s is not supported: it is older than 1.%d. Install 1.%d, or override this check with -ignore-envoy-compatibility",
			version, oldest, newest)
	case major > 1 || minor > newest:
		return fmt.Sprintf("Envoy %s is newer than the tested versions (1.%d to 1.%d).", version, oldest, newest), nil
	}
	return "", nil
}

// numbers returns the first two numbers of a version.
func numbers(parts []string) (major, minor int) {
	major, _ = strconv.Atoi(parts[1]) // the pattern guarantees digits
	minor, _ = strconv.Atoi(parts[2])
	return major, minor
}
