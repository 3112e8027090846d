package nexadb

import (
	"bytes"
	"context"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"net"
	"reflect"
	"strings"
	"sync"
	"testing"
	"time"

	"nexadb.example/nexadb/internal/codec"
)

// sampleOptions has a value of every option that differs from its default.
var sampleOptions = map[string]Option{
	"AnyOrder": WithAnyOrder(), "Atomic": WithAtomic(false), "BatchSize": WithBatchSize(7), "Candidates": WithCandidates(7),
	"Collation": WithCollation(Collation{Locale: "en"}), "Collection": WithCollection("other"),
	"Database": WithDatabase("other"), "DatabaseRoles": WithDatabaseRoles(map[string]DatabaseRole{}),
	"Dimensions": WithDimensions(7), "DropTarget": WithDropTarget(), "Durability": WithDurability("os"),
	"MoveGrants": WithMoveGrants(), "Swap": WithSwap(),
	"Effort": WithEffort("fast"), "EffortPercent": WithEffortPercent(7), "Exact": WithExact(),
	"ExpireAfter": WithExpireAfter(time.Hour), "Field": WithField("other"), "Filter": WithFilter(M{"n": 7}),
	"Highlight": WithHighlight(HighlightOptions{}), "Hint": WithHint("none"), "IfMatch": WithIfMatch(7),
	"IncludeVector": WithIncludeVector(false), "Limit": WithLimit(7), "Match": WithMatch("all"),
	"MaxStaleness": WithMaxStaleness(time.Hour), "Metric": WithMetric("dot"), "MinScore": WithMinScore(7),
	"Name": WithName("other"), "Operations": WithOperations("insert"), "Ordered": WithOrdered(false),
	"Projection": WithProjection(M{"n": 1}), "RankConstant": WithRankConstant(7),
	"ReadConcern": WithReadConcern("local"), "ReadPreference": WithReadPreference(Secondary),
	"ResumeAfter": WithResumeAfter([]byte{7}), "ReturnAfter": WithReturnAfter(), "Revision": WithRevision(),
	"Role": WithRole("admin"), "Scan": WithScan(false), "Skip": WithSkip(7), "Sort": WithSort("n"),
	"Sparse": WithSparse(), "StartAfter": WithStartAfter("k"), "TextIndex": WithTextIndex(TextIndex{}),
	"ToDatabase": WithToDatabase("other"), "Unique": WithUnique(), "Upsert": WithUpsert(true),
	"ValidationLevel": WithValidationLevel("moderate"), "Validator": WithValidator(M{}),
	"VectorIndex": WithVectorIndex(VectorIndex{}), "Wait": WithWait(false), "Weights": WithWeights(FusionWeights{}),
	"WriteConcern": WithWriteConcern(Majority), "WriteConcernTimeout": WithWriteConcernTimeout(time.Hour),
	"BeforeImages": WithBeforeImages(false), "Consumer": WithConsumer("other"), "Live": WithLive(),
	"AllDatabases": WithAllDatabases(), "APIKeyOverlap": WithAPIKeyOverlap(time.Hour), "APIKeyTTL": WithAPIKeyTTL(time.Hour),
	"EventFilter": WithEventFilter(M{"n": 7}), "Limits": WithLimits(Limits{}), "NewAPIKey": WithNewAPIKey(),
	"NewPassword": WithNewPassword("other"), "Node": WithNode("follower"), "Operation": WithOperation(7), "ToEnd": WithToEnd(),
}

// optionFunctions has the functions with options. Reflection finds only methods.
var optionFunctions = map[string]any{
	"GetMany": GetMany[string, M], "Distinct": Distinct[any, M], "Aggregate": Aggregate[M, M],
	"NewCollection": NewCollection[M], "InsertOp": InsertOp, "PutOp": PutOp, "UpdateOp": UpdateOp,
	"DeleteOp": DeleteOp, "UpdateOneModel": UpdateOneModel, "UpdateManyModel": UpdateManyModel,
	"ReplaceOneModel": ReplaceOneModel, "DeleteOneModel": DeleteOneModel, "DeleteManyModel": DeleteManyModel,
}

func TestEveryOptionAndFunctionHasASample(t *testing.T) {
	for _, file := range must(parser.ParseDir(token.NewFileSet(), ".", nil, 0))["nexadb"].Files {
		for _, declaration := range file.Decls {
			function, isFunction := declaration.(*ast.FuncDecl)
			if !isFunction || function.Recv != nil || !function.Name.IsExported() {
				continue
			}
			name := function.Name.Name
			if _, isKnown := sampleOptions[strings.TrimPrefix(name, "With")]; strings.HasPrefix(name, "With") && !isKnown {
				t.Errorf("add %s to sampleOptions", name)
			}
			for _, parameter := range function.Type.Params.List {
				if list, isList := parameter.Type.(*ast.Ellipsis); isList && fmt.Sprint(list.Elt) == "Option" && optionFunctions[name] == nil {
					t.Errorf("add %s to optionFunctions", name)
				}
			}
		}
	}
}

// A recorder is a client of a scripted leader and follower. It notes their requests and its warnings.
type recorder struct {
	client *Client
	mutex  sync.Mutex
	notes  []string
}

func record(t *testing.T) *recorder {
	t.Parallel()
	r, s := &recorder{}, &script{t: t, calls: make(chan *call), passesAll: true}
	note := func(format string, args ...any) {
		r.mutex.Lock()
		defer r.mutex.Unlock()
		r.notes = append(r.notes, fmt.Sprintf(format, args...))
	}
	go func() {
		for c := range s.calls {
			for _, varying := range []string{"op_id", "timeout_ms", "txn"} {
				delete(c.fields, varying)
			}
			note("%s %d %v", c.role, c.command, c.fields)
			c.succeed(M{"done": true})
		}
	}()
	r.client = open(t, "nexadb://leader,follower", func(config *Config) {
		config.Logf = note
		config.DialContext = func(_ context.Context, _, address string) (net.Conn, error) {
			client, server := net.Pipe()
			go s.serve(server, strings.Split(address, ":")[0])
			return client, nil
		}
	})
	return r
}

// take returns the notes since the last call.
func (r *recorder) take() string {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	notes := r.notes
	r.notes = nil
	return strings.Join(notes, "\n")
}

// observe calls a function with sample arguments, uses its result, and returns what that caused.
func (r *recorder) observe(function reflect.Value, opts ...Option) string {
	c := NewCollection[M](r.client, "c")
	samples := []any{
		"name", 1, int64(1), CommandListCollections, []byte(nil), M{"n": 1}, []M{{"n": 1}}, []string{"k"}, []any{"k"}, Sort{"n"}, Vector{1},
		[]Op{DeleteOp("k")}, []WriteModel{InsertOneModel(M{}), DeleteOneModel(M{})}, ctx, r.client, c, ChannelConfig{}, Limits{},
		func(tx *Tx) error { return c.In(tx).Delete(ctx, "k") },
	}
	var arguments []reflect.Value
	for i := 0; i < function.Type().NumIn()-1; i++ {
		arguments = append(arguments, sampleOf(function.Type().In(i), samples))
	}
	if function.Type().NumIn() > 1 && function.Type().In(1) == reflect.TypeOf(CommandPing) {
		arguments[2] = reflect.ValueOf(M{})
	}
	switch result := function.CallSlice(append(arguments, reflect.ValueOf(opts)))[0].Interface().(type) {
	case Op:
		_, _ = c.Batch(ctx, []Op{result})
	case WriteModel:
		_, _ = c.BulkWrite(ctx, []WriteModel{result})
	case *Collection[M]:
		_, _ = result.Get(ctx, "k")
		_ = result.Delete(ctx, "k")
	case *Cursor[M]:
		_, _ = result.Collect()
	case *BulkWriter[M]:
		_ = result.Insert(ctx, M{})
		_, _ = result.Flush(ctx)
	case *ChannelWriter[M]:
		if result != nil {
			_ = result.Advance(ctx, "1")
			_ = result.Close(ctx)
		}
	case *Pipeline[M]:
		result.Get("k")
		_ = result.Exec(ctx)
	case *ChangeStream[M]:
		if result != nil {
			result.Close()
		}
	}
	return r.take()
}

func sampleOf(wanted reflect.Type, samples []any) reflect.Value {
	if wanted.Kind() == reflect.Interface && wanted.NumMethod() == 0 {
		return reflect.ValueOf("k")
	}
	for _, sample := range samples {
		if reflect.TypeOf(sample).AssignableTo(wanted) {
			return reflect.ValueOf(sample)
		}
	}
	panic(fmt.Sprint("add a sample of ", wanted))
}

// A refused option changes the requests too: none is sent.
func TestEveryOptionOfEveryCallChangesItsRequests(t *testing.T) {
	r := record(t)
	calls := map[string]reflect.Value{}
	for name, function := range optionFunctions {
		calls[name] = reflect.ValueOf(function)
	}
	// Their document is of type any, for which the sample is a key.
	calls["InsertOp"] = reflect.ValueOf(func(opts ...Option) Op { return InsertOp(M{}, opts...) })
	calls["PutOp"] = reflect.ValueOf(func(opts ...Option) Op { return PutOp("k", M{}, opts...) })
	calls["ReplaceOneModel"] = reflect.ValueOf(func(opts ...Option) WriteModel { return ReplaceOneModel(M{}, M{}, opts...) })
	for _, receiver := range []reflect.Value{reflect.ValueOf(r.client), reflect.ValueOf(NewCollection[M](r.client, "c"))} {
		for i := 0; i < receiver.NumMethod(); i++ {
			if method := receiver.Method(i); method.Type().IsVariadic() {
				calls[receiver.Type().Elem().Name()+"."+receiver.Type().Method(i).Name] = method
			}
		}
	}
	for name, function := range calls {
		plain := r.observe(function)
		if plain == "" {
			t.Errorf("%s sends nothing", name)
		}
		for option, sample := range sampleOptions {
			if r.observe(function, sample) == plain {
				t.Errorf("%s ignores With%s", name, option)
			}
		}
	}
}

func TestAnOptionWithoutEffectIsRefused(t *testing.T) {
	c := fresh[item](t)
	projection, update := WithProjection(M{"n": 1}), M{"n": 1}
	try(c.InsertMany(ctx, []item{{}}, WithOrdered(false), WithAtomic(false)))(t)
	try(c.FindOneAndUpdate(ctx, M{}, update, projection))(t)
	try(c.Find(ctx, nil, WithBatchSize(1)).Collect())(t)
	try(NewCollection[item](c.client, c.name, WithRevision(), WithIncludeVector(false)).UpdateOne(ctx, M{}, update))(t)
	counted := M{"collection": c.name, "filters": M{}, "return": "count", "projection": M{"n": 1}}
	for mention, err := range map[string]error{
		`"ordered" of BATCH_WRITE`:         errOf(c.InsertMany(ctx, []item{{}}, WithOrdered(false))),
		`"projection" of UPDATE_BY_FILTER`: errOf(c.UpdateOne(ctx, M{}, M{"n": 2}, projection)),
		`"rev" of DELETE_BY_FILTER`:        errOf(c.DeleteMany(ctx, M{}, WithRevision())),
		`"batch_size" of QUERY`:            errOf(c.FindAll(ctx, nil, WithBatchSize(1))),
		`"projection" of DELETE_BY_FILTER`: c.client.Do(ctx, CommandDeleteByFilter, counted, nil),
		"operation 1":                      errOf(c.BulkWrite(ctx, []WriteModel{InsertOneModel(M{}), DeleteOneModel(M{}, projection)})),
		`"ordered" is given twice`:         errOf(c.BulkWrite(ctx, nil, WithOrdered(true), WithOrdered(false))),
		`"database" is given twice`:        NewCollection[M](c.client, "c", WithDatabase("a"), WithDatabase("b")).Delete(ctx, "k"),
	} {
		fails(t, err, ErrValidation, mention)
	}
	all := try(c.FindAll(ctx, nil))(t)
	equal(t, []int{len(all), all[0].N}, []int{1, 1})
}

func TestObjectIDsAscendAcrossGoroutines(t *testing.T) {
	var seen sync.Map
	first := NewObjectID()
	together(t, 8, func(int) error {
		for i, last := 0, first; i < 5000; i++ {
			id := NewObjectID()
			if _, isKnown := seen.LoadOrStore(id, nil); isKnown || bytes.Compare(last[:], id[:]) >= 0 {
				return fmt.Errorf("%v follows %v, or is not unique", id, last)
			}
			last = id
		}
		return nil
	})
}

func TestObjectIDsAscendWhenTheCounterWrapsOrTheClockIsSetBack(t *testing.T) {
	sequence := codec.Sequence{FirstCounter: 0xfffffe}
	for _, step := range [][3]uint32{{9, 9, 0xfffffe}, {9, 9, 0xffffff}, {9, 10, 0}, {5, 10, 1}, {11, 11, 0xfffffe}} {
		seconds, counter := sequence.Next(step[0])
		equal(t, [3]uint32{step[0], seconds, counter}, step)
	}
}
