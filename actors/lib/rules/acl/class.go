package acl

// Class stands for all callers with the same rights. They get the same answers, so that one
// evaluation is enough for all of them. Only refusals differ: they name the token. A Class is
// comparable.
type Class struct {
	rights    Rights
	anonymous bool // such a caller is not told that a list was filtered
}

// ClassOf returns the class of a caller with these rights. ok is false for a caller that shares
// its answers with no other, such as one whose token cannot be checked.
func ClassOf(r Rights) (c Class, ok bool) {
	if Unlimited(r) {
		return Class{rights: Everything}, true
	}
	if g, isToken := r.(*Grant); isToken {
		_, compiled := g.Rights.(*Authorizer) // tokens with the same policies have the same one
		return Class{g.Rights, g.Anonymous}, compiled
	}
	return Class{}, false
}

// Rights returns what each caller of the class may do.
func (c Class) Rights() Rights {
	if c.rights == Everything {
		return Everything
	}
	g := &Grant{Rights: c.rights, Anonymous: c.anonymous}
	if a, ok := c.rights.(*Authorizer); ok {
		g.Explain = a.Explain
	}
	return g
}
