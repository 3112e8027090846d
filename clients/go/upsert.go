package nexadb

import "nexadb.example/nexadb/internal/codec"

// addDefaultKey gives an upsert by filter a key of the collection's type, which the node uses if it
// inserts a document. The node's own choice might be one that the type cannot read.
func (r *request) addDefaultKey() {
	key, err := r.keyType.Generate(r.client.config.Verbatim)
	if key == nil && err == nil {
		return
	}
	var fields map[string]codec.Raw
	_ = codec.Decode(append(codec.AppendObjectHeader(nil, len(r.names)), r.body...), &fields) // any value fits
	switch {
	case codec.NamesKey(fields["filters"]) || codec.NamesKey(fields["updates"]) || codec.NamesKey(fields["data"]):
	case err != nil:
		r.reject(`%v: the upsert needs "_id" in its filter, its document or $setOnInsert`, err)
	default:
		r.add("default_key", key)
	}
}
