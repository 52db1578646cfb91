package condition

import "time"

// maxNotice is the longest warning before a credential expires.
const maxNotice = 30 * 24 * time.Hour

// WarnAt returns when a credential starts to expire soon: in the last quarter of its lifetime, and at most 30 days ahead.
func WarnAt(created, expires time.Time) time.Time {
	return expires.Add(-min(maxNotice, expires.Sub(created)/4))
}

// ExpiresSoon reports whether a credential has reached WarnAt. If expires is zero, it never does.
func ExpiresSoon(created, expires, now time.Time) bool {
	return !expires.IsZero() && !now.Before(WarnAt(created, expires))
}

// Date formats a time for a condition's detail.
func Date(t time.Time) string { return t.UTC().Format(time.DateTime + " MST") }
