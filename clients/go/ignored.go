package nexadb

// whyIgnored returns the reason why an option of a call would have no effect on the request, or "".
// Such an option is an error, and such a default is not sent.
func (r *request) whyIgnored(o Option, opts []Option) string {
	switch o.name {
	case "projection", "rev", "include_vector":
		if (r.command == CommandUpdateByFilter || r.command == CommandDeleteByFilter) && !r.returnsDocument {
			return "only the FindOneAnd methods return a document"
		}
	case "batch_size":
		if r.spec.has("stream") && !contains(r.names, "stream") {
			return "the result is not a cursor"
		}
	case "ordered":
		if r.command == CommandBatchWrite && o.value == false && find(opts, "atomic") != false {
			return "the batch is atomic unless it has WithAtomic(false)"
		}
	}
	return ""
}

// repeated returns the name of an option that occurs twice, or "".
func repeated(opts []Option) string {
	for i, o := range opts {
		if earlier, _ := partition(opts[:i], o.name); earlier != nil {
			return o.name
		}
	}
	return ""
}
