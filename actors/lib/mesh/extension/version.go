package extension

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
)

// Fits reports whether a version satisfies constraints such as ">= 1.25, < 2.0". An unknown version, "", always does.
func Fits(version, conditions string) (bool, error) {
	have, _, err := parts(version)
	if err != nil {
		return false, err
	}
	if strings.TrimSpace(conditions) == "" {
		return true, nil
	}
	fits := true
	for condition := range strings.SplitSeq(conditions, ",") {
		condition = strings.TrimSpace(condition)
		limit := strings.TrimLeft(condition, "=!<>~")
		want, given, err := parts(strings.TrimSpace(limit))
		holds := operators[strings.TrimSuffix(condition, limit)]
		if err != nil || given == 0 || holds == nil {
			return false, fmt.Errorf("malformed constraint: %s", condition)
		}
		fits = fits && (version == "" || holds(have, want, given))
	}
	return fits, nil
}

// operators compare a version with a limit, of which the first given components are specified.
var operators = map[string]func(have, limit [3]int, given int) bool{
	"":   func(have, limit [3]int, _ int) bool { return have == limit },
	"=":  func(have, limit [3]int, _ int) bool { return have == limit },
	"!=": func(have, limit [3]int, _ int) bool { return have != limit },
	">":  func(have, limit [3]int, _ int) bool { return compare(have, limit) > 0 },
	"<":  func(have, limit [3]int, _ int) bool { return compare(have, limit) < 0 },
	">=": func(have, limit [3]int, _ int) bool { return compare(have, limit) >= 0 },
	"<=": func(have, limit [3]int, _ int) bool { return compare(have, limit) <= 0 },
	// "~> 1.2.3" accepts 1.2.9 and not 1.3, "~> 1.2" accepts 1.9 and not 2.
	"~>": func(have, limit [3]int, given int) bool {
		for i := range max(given-1, 1) {
			if have[i] != limit[i] {
				return false
			}
		}
		return compare(have, limit) >= 0
	},
}

func compare(a, b [3]int) int {
	return cmp.Or(cmp.Compare(a[0], b[0]), cmp.Compare(a[1], b[1]), cmp.Compare(a[2], b[2]))
}

// parts returns a version's numeric components and their count. It ignores anything after "-" or "+".
func parts(version string) (numbers [3]int, given int, err error) {
	version, _, _ = strings.Cut(strings.TrimPrefix(version, "v"), "+")
	version, _, _ = strings.Cut(version, "-")
	if version == "" {
		return numbers, 0, nil
	}
	for part := range strings.SplitSeq(version, ".") {
		if given == len(numbers) {
			return numbers, given, fmt.Errorf("malformed version: %s", version)
		}
		if numbers[given], err = strconv.Atoi(part); err != nil {
			return numbers, given, fmt.Errorf("malformed version: %s", version)
		}
		given++
	}
	return numbers, given, nil
}
