package nexadb

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
)

func TestEcosystem(t *testing.T) {
	t.Parallel()
	program := os.Getenv("NEXA_GO_ECOSYSTEM")
	if program == "" {
		t.Skip("test.sh builds testdata/ecosystem")
	}
	tests := exec.Command(program, "-test.v")
	tests.Env = append(os.Environ(), "NEXA_GO_URI=nexadb://"+sharedAddress(t)+"/ecosystem")
	if output, err := tests.CombinedOutput(); err != nil || !strings.Contains(string(output), "--- PASS") {
		t.Fatalf("%v\n%s", err, output)
	}
}

func TestANexaDBTagOverridesABSONTag(t *testing.T) {
	type mixed struct {
		Both     int `nexadb:"ours" bson:"theirs"`
		Theirs   int `bson:"named"`
		Hidden   int `bson:"-"`
		Untagged int
	}
	equal(t, generic(mixed{1, 2, 3, 4}), any(M{"ours": int64(1), "named": int64(2), "Untagged": int64(4)}))
}

func TestAnInlineMapKeepsTheFieldsThatAStructLacks(t *testing.T) {
	type partial struct {
		N    int `nexadb:"n"`
		Rest M   `nexadb:",inline"`
	}
	c := fresh[partial](t)
	raw := NewCollection[M](c.client, c.name)
	ok(t, raw.Put(ctx, "k", M{"n": 1, "other": Regex{Pattern: "a"}}))
	read := try(c.Get(ctx, "k"))(t)
	read.N++
	ok(t, c.Put(ctx, "k", read))
	stored := try(raw.Get(ctx, "k"))(t)
	equal(t, []any{stored["n"], stored["other"]}, []any{int64(2), Regex{Pattern: "a"}})
	fails(t, c.Put(ctx, "k", partial{Rest: M{"n": 1}}), ErrValidation, `"n"`, "inline map")
}

func TestAFieldUnderAnotherSpellingIsNotReadAsZero(t *testing.T) {
	type untagged struct{ Owner string }
	type tagged struct {
		Owner string `bson:"holder"`
	}
	fails(t, errOf(convert[untagged](M{"owner": "Ann"})), ErrDecode, `"V.owner"`, `nexadb:"owner"`)
	fails(t, errOf(convert[tagged](M{"Owner": "Ann"})), ErrDecode, `"V.Owner"`, `as "holder"`)
	equal(t, try(convert[untagged](M{"owner": "other", "Owner": "Ann"}))(t), untagged{"Ann"})
	equal(t, try(convert[tagged](M{"owner": "other"}))(t), tagged{})
}

func TestABSONFieldRoundsADoubleOnlyWithTruncate(t *testing.T) {
	type ratios struct {
		Exact   []float32 `bson:"exact"`
		Rounded float32   `bson:"rounded,truncate"`
	}
	equal(t, try(convert[ratios](M{"exact": []any{0.5}, "rounded": 0.1}))(t), ratios{[]float32{0.5}, 0.1})
	fails(t, errOf(convert[ratios](M{"exact": []any{0.1}})), ErrDecode, "0.1 does not fit")
}

type Chain struct {
	Next *Chain `bson:",inline"`
}

func TestStructsThatTheDriverWouldStoreOtherwiseAreRefused(t *testing.T) {
	type address struct{ City string }
	for mention, value := range map[string]any{
		"nexadb.address has none": struct {
			Homes []*address `bson:"homes"`
		}{},
		"omitEmpty": struct {
			N int `bson:"n,omitEmpty"`
		}{},
		"N cannot be inline": struct {
			N int `bson:",inline"`
		}{},
		"Next cannot be inline": Chain{},
	} {
		fails(t, InsertOp(value).err, ErrValidation, mention)
	}
}

func TestARegexpIsARegularExpressionEverywhere(t *testing.T) {
	type rule struct {
		Rule *regexp.Regexp `nexadb:"rule"`
		Tags []string       `nexadb:"tags"`
	}
	c := fresh[rule](t)
	pattern := regexp.MustCompile("^a")
	ok(t, c.Put(ctx, "k", rule{pattern, []string{"ab", "ba"}}))
	updated := try(c.Update(ctx, "k", M{"$pull": M{"tags": pattern}}))(t)
	equal(t, []any{updated.Rule.String(), updated.Tags}, []any{"^a", []string{"ba"}})
	equal(t, try(c.Count(ctx, M{"rule": M{"$type": "regex"}}))(t), 1)
	fails(t, errOf(c.Update(ctx, "k", M{"rule": Regex{Pattern: "a", Options: "i"}})), ErrDecode, "regexp.Regexp")
}
