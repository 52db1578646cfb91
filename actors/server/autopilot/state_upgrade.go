package autopilot

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/actor-consul/consul/actors/lib/rules/peerset"
	"github.com/actor-consul/consul/messages/lazyregexp"
)

// migrates reports whether servers of a new version replace the others together. The operator says so with
// upgrade_version_tag, and marks the version of each server in its metadata.
func (s *situation) migrates() bool {
	return s.conf.UpgradeVersionTag != "" && !s.conf.DisableUpgradeMigration
}

func (s *situation) versionOf(id string) string { return s.metaOf(id)[s.conf.UpgradeVersionTag] }

// newestVersion returns the newest version among the candidates.
func (s *situation) newestVersion(all []candidate) (newest string) {
	for _, c := range all {
		if v := s.versionOf(c.id); compareVersions(v, newest) > 0 {
			newest = v
		}
	}
	return newest
}

// candidatesByVersion returns the candidates that may vote during an upgrade: the newest servers alone once there are as
// many of them as voters of other versions, and until then the others and those of the newest that vote already. If
// fewer than peerset.MinVoters would vote, the servers of other versions keep their votes or get them back.
func (s *situation) candidatesByVersion(all []candidate) []candidate {
	if !s.migrates() {
		return all
	}
	newest := s.newestVersion(all)
	var newer, before []candidate
	voters, others := 0, 0 // that are alive; others are of other versions
	for _, c := range all {
		isNewest := s.versionOf(c.id) == newest
		if c.rank < standingBy {
			voters++
		}
		if !isNewest && c.rank < standingBy {
			others++
		}
		if isNewest && c.rank < failedVoter {
			newer = append(newer, c)
		}
		if !isNewest || c.rank != standingBy {
			before = append(before, c)
		}
	}
	switch ready := len(s.oneForEachZone(newer)); {
	case others == 0 && ready < peerset.MinVoters:
		return all
	case ready >= max(others, min(peerset.MinVoters, voters)):
		return newer
	default:
		return before
	}
}

// versionPart is a number or a word in a version.
var versionPart = lazyregexp.New(`[0-9]+|\pL+`)

// compareVersions compares two versions part by part. A pre-release such as 1.10-rc1 is older than 1.10. A build such as
// 1.10+fips is newer. An empty version is the oldest.
func compareVersions(a, b string) int {
	if a == "" || b == "" {
		return strings.Compare(a, b)
	}
	return cmp.Or(slices.CompareFunc(partsOf(a), partsOf(b), comparePart), strings.Compare(a, b))
}

// partsOf returns the parts of a version without its build, and an empty part for its end.
func partsOf(version string) []string {
	version, _, _ = strings.Cut(version, "+")
	return append(versionPart().FindAllString(version, -1), "")
}

// comparePart compares two parts at the same place: a word is older than the end, and the end is older than a number.
func comparePart(a, b string) int {
	rank := func(part string) int {
		if part == "" {
			return -1
		}
		if n, err := strconv.Atoi(part); err == nil {
			return n
		}
		return -2
	}
	return cmp.Or(cmp.Compare(rank(a), rank(b)), strings.Compare(a, b))
}
