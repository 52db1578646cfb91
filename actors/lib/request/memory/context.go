package memory

import "context"

// accountKey is the key of an Account in a context.
type accountKey struct{}

// accountContext is a context with an Account. It costs less than context.WithValue.
type accountContext struct {
	context.Context
	account *Account
}

// Value implements context.Context.
func (c accountContext) Value(key any) any {
	if key == (accountKey{}) {
		return c.account
	}
	return c.Context.Value(key)
}

// With returns a context with the Account of a request.
func With(ctx context.Context, a *Account) context.Context { return accountContext{ctx, a} }

// Of returns the Account of a request, or nil.
func Of(ctx context.Context) *Account {
	a, _ := ctx.Value(accountKey{}).(*Account)
	return a
}
