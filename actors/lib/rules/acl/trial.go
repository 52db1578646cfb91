package acl

// Trial is the Rights of a caller while acl.trial is set: the default policy "allow" still decides, and
// Report gets what "deny" would refuse.
type Trial struct {
	now, strict Rights
	report      func(Right)
}

// NewTrial returns the rights of a caller with these rules. The caller is not part of a Class, because
// each one has a report of its own.
func NewTrial(rules *Authorizer, report func(Right)) Rights {
	strict := *rules
	strict.opts.DefaultAllow = false
	if strict.everything = strict.writesEverything(); strict.everything {
		return Everything
	}
	return &Trial{now: rules, strict: &strict, report: report}
}

// Enforced returns r without its trial, if it has one.
func Enforced(r Rights) Rights {
	if t, ok := r.(*Trial); ok {
		return t.now
	}
	return r
}

// Allows implements Rights.
func (t *Trial) Allows(r Right) bool {
	if !t.now.Allows(r) {
		return false
	}
	if !t.strict.Allows(r) {
		t.report(r)
	}
	return true
}
