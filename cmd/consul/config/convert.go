package config

import (
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"
)

// fromNode returns a decoder for a kind. convert returns false for a value of the wrong type; the checks return an error
// for an invalid value.
func fromNode[T any](convert func(*node) (T, bool), checks ...func(T) error) nodeDecoder {
	return func(_ *decoder, n *node, _ string) (any, error) {
		v, ok := convert(n)
		if !ok {
			return nil, errMismatch
		}
		return v, validate(v, checks)
	}
}

// fromElements is like fromNode, for lists and objects. convert returns errMismatch if the value is neither, or an
// elementMismatch.
func fromElements[T any](convert func(*node) (T, error)) nodeDecoder {
	return func(_ *decoder, n *node, _ string) (any, error) {
		return convert(n)
	}
}

// fromText is like fromNode, for the text of a flag or a default.
func fromText[T any](convert func(string) (T, error), checks ...func(T) error) func(string) (any, error) {
	return func(s string) (any, error) {
		v, err := convert(s)
		if err != nil {
			return nil, errMismatch
		}
		return v, validate(v, checks)
	}
}

// validate returns the first error of the checks.
func validate[T any](v T, checks []func(T) error) error {
	for _, check := range checks {
		if err := check(v); err != nil {
			return err
		}
	}
	return nil
}

func isA[T any](n *node) (T, bool) { v, ok := n.value.(T); return v, ok }

func wholeNumber(n *node) (int, bool) {
	v, ok := n.value.(number)
	if !ok {
		return 0, false
	}
	i, ok := v.whole()
	return int(min(max(i, math.MinInt), math.MaxInt)), ok // a 32-bit agent accepts the same files
}

func wholeNumbers(n *node) ([]int, bool) {
	items, ok := n.value.([]*node)
	list := make([]int, len(items))
	for i, item := range items {
		if list[i], ok = wholeNumber(item); !ok {
			break
		}
	}
	return list, ok
}

// portNumber and portText convert a port. As in Consul, each number below 1 disables the listener.
func portNumber(n *node) (int, bool) {
	v, ok := wholeNumber(n)
	return orNoPort(v), ok
}

func portText(s string) (int, error) {
	v, err := strconv.Atoi(s)
	return orNoPort(v), err
}

func orNoPort(v int) int {
	if v < 1 {
		return noPort
	}
	return v
}

func floatNumber(n *node) (float64, bool) {
	v, ok := n.value.(number)
	if !ok {
		return 0, false
	}
	return v.float()
}

func duration(n *node) (time.Duration, bool) {
	text, ok := n.value.(string)
	if !ok {
		return 0, false
	}
	d, err := time.ParseDuration(text)
	return d, err == nil
}

// textOrNull converts an element that must be a text. Null is an empty text, as in Consul.
func textOrNull(n *node) (string, error) {
	if text, ok := n.value.(string); ok || n.value == nil {
		return text, nil
	}
	return "", &elementMismatch{value: n, want: wantText}
}

func textList(n *node) ([]string, error) {
	items, ok := n.value.([]*node)
	if !ok {
		return nil, errMismatch
	}
	list := make([]string, len(items))
	for i, item := range items {
		var err error
		if list[i], err = textOrNull(item); err != nil {
			return nil, within(fmt.Sprintf("[%d]", i), err)
		}
	}
	return list, nil
}

func commaList(n *node) (string, error) {
	if text, ok := n.value.(string); ok {
		return text, nil
	}
	list, err := textList(n)
	return strings.Join(list, ","), err
}

// within adds the place of an element to the error about it.
func within(at string, err error) error {
	if wrong, ok := errors.AsType[*elementMismatch](err); ok {
		wrong.at = at + wrong.at
	}
	return err
}

// blocks returns the objects of a node that must be an object: the node itself, or the items of a list of objects. HCL
// blocks become such a list when they are converted to JSON.
func blocks(n *node) ([]*node, bool) {
	items, isList := n.value.([]*node)
	if !isList {
		items = []*node{n}
	}
	for _, item := range items {
		if _, ok := item.value.([]member); !ok {
			return nil, false
		}
	}
	return items, true
}

// members returns the members of an object, or of all objects in a list.
func members(n *node) ([]member, bool) {
	if one, ok := n.value.([]member); ok {
		return one, true
	}
	objects, ok := blocks(n)
	if !ok {
		return nil, false
	}
	var list []member
	for _, o := range objects {
		list = append(list, o.value.([]member)...)
	}
	return list, true
}

func mapOf[T any](n *node, value func(*node) (T, error)) (map[string]T, error) {
	list, ok := members(n)
	if !ok {
		return nil, errMismatch
	}
	m := make(map[string]T, len(list))
	for _, member := range list {
		v, err := value(member.value)
		if err != nil {
			return nil, within("."+member.name, err)
		}
		m[member.name] = v
	}
	return m, nil
}

func textMap(n *node) (map[string]string, error) { return mapOf(n, textOrNull) }

func headerMap(n *node) (map[string][]string, error) {
	return mapOf(n, func(n *node) ([]string, error) {
		list, err := textList(n)
		if err == errMismatch { //nolint:errorlint // that of the list itself, not of an element
			err = &elementMismatch{value: n, want: wantTextList}
		}
		return list, err
	})
}

func durationMap(n *node) (map[string]time.Duration, error) {
	return mapOf(n, func(n *node) (time.Duration, error) {
		d, ok := duration(n)
		if !ok {
			return 0, &elementMismatch{value: n, want: wantDuration}
		}
		return d, nil
	})
}

func switchMap(n *node) (map[string]bool, error) {
	return mapOf(n, func(n *node) (bool, error) {
		on, ok := isA[bool](n)
		if !ok {
			return false, &elementMismatch{value: n, want: "true or false"}
		}
		return on, nil
	})
}

func plainValue(n *node) (any, bool) { return n.plain(), true }

func plainObject(n *node) (map[string]any, bool) {
	list, ok := members(n)
	if !ok {
		return nil, false
	}
	return plainMembers(list), true
}

func plainObjects(n *node) ([]map[string]any, bool) {
	items, ok := blocks(n)
	all := make([]map[string]any, len(items))
	for i, item := range items {
		all[i] = plainMembers(item.value.([]member))
	}
	return all, ok
}

func asText(s string) (string, error) { return s, nil }

// parseFloat parses a number. For "inf", which means no limit, it returns the largest float64, since JSON has no infinity.
func parseFloat(s string) (float64, error) {
	if s == "inf" {
		return math.MaxFloat64, nil
	}
	return strconv.ParseFloat(s, 64)
}

// oneText parses one occurrence of a flag that may repeat.
func oneText(s string) ([]string, error) { return []string{s}, nil }

// keyValue parses one occurrence of -node-meta. Without a colon, the value is empty.
func keyValue(s string) (map[string]string, error) {
	key, value, _ := strings.Cut(s, ":")
	return map[string]string{key: value}, nil
}

func notNegative(v int) error {
	if v < 0 {
		return fmt.Errorf("cannot be %d. Must be greater than or equal to zero", v)
	}
	return nil
}

func isPort(v int) error {
	if v == noPort || v >= 1 && v <= math.MaxUint16 {
		return nil
	}
	return badPort(v)
}

func badPort(v int) error {
	return fmt.Errorf("cannot be %d. Must be a port from 1 to 65535, or -1 to disable it", v)
}

func notNegativeDuration(v time.Duration) error {
	if v < 0 {
		return fmt.Errorf("cannot be %s. Must not be negative", v)
	}
	return nil
}
