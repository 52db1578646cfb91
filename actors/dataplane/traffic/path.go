package traffic

import (
	"net/url"
	"path"
	"slices"
	"strings"
)

// readings returns the paths that a service may take a path for: as it is, without its dots and double slashes, and decoded again.
// A rule about paths has to allow each of them, or a client could reach /secret as /a/../secret, //secret or /%2573ecret.
func readings(given string) []string {
	all := []string{given}
	if !strings.ContainsAny(given, `.%;\`) && !strings.Contains(given, "//") && strings.HasPrefix(given, "/") {
		return all
	}
	for _, next := range []string{given, strings.ReplaceAll(given, `\`, "/")} {
		for range 3 {
			if clean := cleaned(next); !slices.Contains(all, clean) {
				all = append(all, clean)
			}
			decoded, err := url.PathUnescape(next)
			if err != nil || decoded == next {
				break
			}
			next = decoded
		}
	}
	return all
}

// cleaned returns a path without dots and double slashes, and without the parameters that some servers cut off.
func cleaned(given string) string {
	parts := strings.Split(given, "/")
	for i, part := range parts {
		parts[i], _, _ = strings.Cut(part, ";")
	}
	clean := path.Clean("/" + strings.Join(parts, "/"))
	if strings.HasSuffix(given, "/") && clean != "/" {
		clean += "/"
	}
	return clean
}
