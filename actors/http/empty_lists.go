package http

// orEmpty returns the list, or an empty one for nil. Clients expect an empty list where the state has nil, which JSON shows as null.
func orEmpty[S ~[]T, T any](list S) S {
	if list == nil {
		return S{}
	}
	return list
}
