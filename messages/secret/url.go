package secret

import (
	"errors"
	"net/url"
	"strings"
)

// HideURL replaces the user information, the query values and the fragment of an address by Hidden. The user name is
// hidden as well, since many services take a token there. The address does not have to be valid.
func HideURL(address string) string {
	address, _, hasFragment := strings.Cut(hideUser(address), "#")
	address, query, hasQuery := strings.Cut(address, "?")
	if hasQuery {
		pairs := strings.Split(query, "&")
		for i, pair := range pairs {
			name, value, _ := strings.Cut(pair, "=")
			switch {
			case strings.Trim(value, "=") != "":
				pairs[i] = name + "=" + Hidden
			case pair != "": // a bare token, possibly with base64 padding
				pairs[i] = Hidden
			}
		}
		address += "?" + strings.Join(pairs, "&")
	}
	if hasFragment {
		address += "#" + Hidden
	}
	return address
}

// hideUser hides the user information. In an invalid address that is everything before the last @, because an unescaped
// character in a password is the usual reason why an address is invalid.
func hideUser(address string) string {
	if !strings.Contains(address, "@") {
		return address
	}
	start, end := 0, len(address)
	if i := strings.Index(address, "://"); i >= 0 && !strings.ContainsAny(address[:i], ":@") {
		start = i + len("://")
	}
	if u, err := url.Parse(address); err == nil && u.Host != "" && start > 0 {
		if i := strings.IndexAny(address[start:], "/?#"); i >= 0 {
			end = start + i
		}
	}
	at := strings.LastIndexByte(address[start:end], '@')
	if at < 0 {
		return address
	}
	return address[:start] + Hidden + address[start+at:]
}

var errInvalidURL = errors.New("invalid URL; special characters in the user name, the password and the query must be percent-encoded")

// URLError hides the credentials in an error that url.Parse, http.NewRequest or an http.Client has returned. Call it
// before wrapping the error. It returns other errors unchanged.
func URLError(err error) error {
	var failed *url.Error
	if !errors.As(err, &failed) {
		return err
	}
	hidden := &url.Error{Op: failed.Op, URL: HideURL(failed.URL), Err: failed.Err}
	switch {
	case hidden.URL == failed.URL:
		return err
	case failed.Op == "parse": // the cause quotes a part of the address
		hidden.Err = errInvalidURL
	}
	return hidden
}
