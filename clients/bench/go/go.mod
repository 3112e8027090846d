module nexadb.example/bench

go 1.19

require nexadb.example/nexadb v1.1.0

require (
	github.com/vmihailenco/msgpack/v5 v5.3.5 // indirect
	github.com/vmihailenco/tagparser/v2 v2.0.0 // indirect
)

replace nexadb.example/nexadb => ../../go
