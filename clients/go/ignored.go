package nexadb

// warnIgnored logs each option that the node accepts without effect, once for each client. It is
// not an error, because earlier releases accepted these calls.
func (r *request) warnIgnored(opts []Option) {
	for _, o := range opts {
		reason := r.whyIgnored(o, opts)
		if reason == "" {
			continue
		}
		if _, isKnown := r.client.warned.LoadOrStore(r.spec.name+" "+o.name, nil); !isKnown {
			r.client.config.Logf("nexadb: the option %q of %s has no effect: %s", o.name, r.spec.name, reason)
		}
	}
}

// whyIgnored returns "" for an option that has an effect.
func (r *request) whyIgnored(o Option, opts []Option) string {
	switch o.name {
	case "projection", "rev", "include_vector":
		if (r.command == CommandUpdateByFilter || r.command == CommandDeleteByFilter) && !r.returnsDocument {
			return "only the FindOneAnd methods return a document"
		}
	case "batch_size":
		if !contains(r.names, "stream") {
			return "the result is not a cursor"
		}
	case "ordered":
		if o.value == false && find(opts, "atomic") != false {
			return "the batch is atomic"
		}
	}
	return ""
}
