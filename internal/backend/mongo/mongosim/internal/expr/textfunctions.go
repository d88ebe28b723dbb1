package expr

import (
	"strings"
	"unicode"
	"unicode/utf8"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/bsonval"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/mongoerr"
)

// String operators. Sources: manual, "String Expression Operators"; codes from
// src/mongo/db/pipeline/expression.cpp.

var textFunctions = map[string]*Function{
	"$split":        strict(2, 2, evaluateSplit),
	"$strLenCP":     strict(1, 1, lengthOf(34471, utf8.RuneCountInString)),
	"$strLenBytes":  strict(1, 1, lengthOf(34473, func(s string) int { return len(s) })),
	"$substr":       strict(3, 3, evaluateSubstrBytes),
	"$substrBytes":  strict(3, 3, evaluateSubstrBytes),
	"$substrCP":     strict(3, 3, evaluateSubstrCP),
	"$strcasecmp":   strict(2, 2, evaluateCompareCase),
	"$indexOfCP":    strict(2, 4, evaluateIndexOfCP),
	"$indexOfBytes": strict(2, 4, evaluateIndexOfBytes),
}

var namedTextFunctions = map[string]func(string, any) (Expression, error){
	"$trim": parseTrim, "$ltrim": parseTrim, "$rtrim": parseTrim,
	"$replaceOne": parseReplace, "$replaceAll": parseReplace,
	"$regexMatch": parseRegexMatch,
}

func evaluateSplit(_ string, values []any) (any, error) {
	if bsonval.IsNullish(values[0]) || bsonval.IsNullish(values[1]) {
		return nil, nil
	}
	text, isText := values[0].(string)
	by, isDelimiter := values[1].(string)
	switch {
	case !isText:
		return nil, mongoerr.New(40085,
			"$split requires an expression that evaluates to a string as a first argument, found: %s",
			bsonval.TypeName(values[0]))
	case !isDelimiter:
		return nil, mongoerr.New(40086,
			"$split requires an expression that evaluates to a string as a second argument, found: %s",
			bsonval.TypeName(values[1]))
	case by == "":
		return nil, mongoerr.New(40087, "$split requires a non-empty separator")
	}
	if err := bsonval.CheckSize(strings.Count(text, by) * bsonval.ElementCost); err != nil {
		return nil, err
	}
	parts := bson.A{}
	for part := range strings.SplitSeq(text, by) {
		parts = append(parts, part)
	}
	return parts, nil
}

func lengthOf(code int32, length func(string) int) func(string, []any) (any, error) {
	return func(name string, values []any) (any, error) {
		s, ok := values[0].(string)
		if !ok {
			return nil, mongoerr.New(code, "%s requires a string argument, found: %s", name, bsonval.TypeName(values[0]))
		}
		return int32(length(s)), nil
	}
}

// coerceToString converts a value for the operators that also accept non-strings.
func coerceToString(name string, v any) (string, error) {
	switch v := v.(type) {
	case nil, bsonval.Missing, bson.Undefined:
		return "", nil
	case string:
		return v, nil
	case int32, int64, float64, bson.DateTime:
		s, err := evaluateToString(name, []any{v})
		text, _ := s.(string)
		return text, err
	}
	return "", mongoerr.New(16007, "can't convert from BSON type %s to String", bsonval.TypeName(v))
}

func evaluateSubstrBytes(name string, values []any) (any, error) {
	text, err := coerceToString(name, values[0])
	if err != nil {
		return nil, err
	}
	start, okStart := bsonval.Truncated(values[1])
	length, okLength := bsonval.Truncated(values[2])
	switch {
	case !okStart || bsonval.ClassOf(values[1]) != bsonval.ClassNumber:
		return nil, mongoerr.New(16034, "%s: starting index must be a numeric type (is BSON type %s)",
			name, bsonval.TypeName(values[1]))
	case !okLength || bsonval.ClassOf(values[2]) != bsonval.ClassNumber:
		return nil, mongoerr.New(16035, "%s: length must be a numeric type (is BSON type %s)", name, bsonval.TypeName(values[2]))
	case start < 0:
		return nil, mongoerr.New(50752, "%s: starting index must be non-negative (got: %d)", name, start)
	case start >= int64(len(text)):
		return "", nil
	}
	rest := text[start:]
	if !utf8.RuneStart(rest[0]) {
		return nil, mongoerr.New(28656, "%s: Invalid range, starting index is a UTF-8 continuation byte.", name)
	}
	if length < 0 || length >= int64(len(rest)) {
		return rest, nil
	}
	if !utf8.RuneStart(rest[length]) {
		return nil, mongoerr.New(28657, "%s: Invalid range, ending index is in the middle of a UTF-8 character.", name)
	}
	return rest[:length], nil
}

func evaluateSubstrCP(name string, values []any) (any, error) {
	text, err := coerceToString(name, values[0])
	if err != nil {
		return nil, err
	}
	start, okStart := bsonval.WholeNumber(values[1])
	length, okLength := bsonval.WholeNumber(values[2])
	switch {
	case !okStart:
		return nil, mongoerr.New(34450, "%s: starting index must be a numeric type (is BSON type %s)",
			name, bsonval.TypeName(values[1]))
	case !okLength:
		return nil, mongoerr.New(34452, "%s: length must be a numeric type (is BSON type %s)", name, bsonval.TypeName(values[2]))
	case start < 0:
		return nil, mongoerr.New(34455, "%s: the starting index must be nonnegative integer.", name)
	case length < 0:
		return nil, mongoerr.New(34454, "%s: length must be a nonnegative integer.", name)
	}
	runes := []rune(text)
	runes = runes[min(start, int64(len(runes))):]
	return string(runes[:min(length, int64(len(runes)))]), nil
}

func evaluateCompareCase(name string, values []any) (any, error) {
	x, err := coerceToString(name, values[0])
	if err != nil {
		return nil, err
	}
	y, err := coerceToString(name, values[1])
	return int32(strings.Compare(mapASCII(unicode.ToUpper, x), mapASCII(unicode.ToUpper, y))), err
}

func evaluateIndexOfBytes(name string, values []any) (any, error) {
	return indexIn(name, values, func(s string) int { return len(s) }, func(s string, n int) string { return s[n:] })
}

func evaluateIndexOfCP(name string, values []any) (any, error) {
	return indexIn(name, values, utf8.RuneCountInString, func(s string, n int) string { return string([]rune(s)[n:]) })
}

// indexIn finds a substring. length and from measure and slice in the operator's unit: bytes or
// code points.
func indexIn(name string, values []any, length func(string) int, from func(string, int) string) (any, error) {
	if bsonval.IsNullish(values[0]) {
		return nil, nil
	}
	text, isText := values[0].(string)
	substring, isSubstringText := values[1].(string)
	if !isText {
		return nil, mongoerr.New(40091, "%s requires a string as the first argument, found: %s",
			name, bsonval.TypeName(values[0]))
	}
	if !isSubstringText {
		return nil, mongoerr.New(40092, "%s requires a string as the second argument, found: %s",
			name, bsonval.TypeName(values[1]))
	}
	start, end, err := searchBounds(name, values[2:], length(text))
	if err != nil || start > end {
		return int32(-1), err
	}
	i := strings.Index(from(text, start), substring)
	if i < 0 {
		return int32(-1), nil
	}
	index := start + length(from(text, start)[:i])
	if index+length(substring) > end {
		return int32(-1), nil
	}
	return int32(index), nil
}

// searchBounds reads the optional start and end of a search.
func searchBounds(name string, values []any, length int) (start, end int, err error) {
	out := []int{0, length}
	for i, v := range values {
		n, ok := bsonval.WholeNumber(v)
		switch {
		case !ok:
			return 0, 0, mongoerr.New(40096,
				"%s requires an integral starting index and ending index, found a value of type: %s",
				name, bsonval.TypeName(v))
		case n < 0:
			return 0, 0, mongoerr.New(40097, "%s requires a nonnegative starting index and ending index, found: %d", name, n)
		}
		out[i] = int(min(n, int64(length)+1-int64(i)))
	}
	return out[0], out[1], nil
}

func parseTrim(name string, value any) (Expression, error) {
	return signature{"input:50695 chars", 50696, 50694}.parse(name, value, func(p *parameters) (any, error) {
		v, err := p.value("input", nil)
		if err != nil || bsonval.IsNullish(v) {
			return nil, err
		}
		text, ok := v.(string)
		if !ok {
			return nil, mongoerr.New(50699, "%s requires its input to be a string, got %s (of type %s) instead.",
				name, bsonval.Format(v), bsonval.TypeName(v))
		}
		// Source: manual, "$trim", "Whitespace Characters".
		given, err := p.value("chars", "\x00 \t\n\v\f\r\u00a0\u1680\u2000\u2001\u2002\u2003\u2004\u2005\u2006\u2007\u2008\u2009\u200a")
		if err != nil || bsonval.IsNullish(given) {
			return nil, err
		}
		set, ok := given.(string)
		if !ok {
			return nil, mongoerr.New(50700, "%s requires 'chars' to be a string, got %s (of type %s) instead.",
				name, bsonval.Format(given), bsonval.TypeName(given))
		}
		if name != "$rtrim" {
			text = strings.TrimLeft(text, set)
		}
		if name != "$ltrim" {
			text = strings.TrimRight(text, set)
		}
		return text, nil
	})
}

func parseReplace(name string, value any) (Expression, error) {
	return signature{"input:51749 find:51748 replacement:51747", 51751, 51750}.parse(name, value, func(p *parameters) (any, error) {
		var texts [3]string
		null := false
		for i, argument := range p.names {
			v, err := p.value(argument, nil)
			if err != nil {
				return nil, err
			}
			var ok bool
			if texts[i], ok = v.(string); !ok && !bsonval.IsNullish(v) {
				return nil, mongoerr.New(int32(51746-i), "%s requires that '%s' be a string, found: %s",
					name, argument, bsonval.Format(v))
			}
			null = null || !ok
		}
		if null {
			return nil, nil
		}
		n := strings.Count(texts[0], texts[1])
		if name == "$replaceOne" {
			n = min(n, 1)
		}
		if err := bsonval.CheckSize(len(texts[0]) + n*(len(texts[2])-len(texts[1]))); err != nil {
			return nil, err
		}
		return strings.Replace(texts[0], texts[1], texts[2], n), nil
	})
}

func parseRegexMatch(name string, value any) (Expression, error) {
	return signature{"input:31022 regex:31023 options", 51103, 31024}.parse(name, value, func(p *parameters) (any, error) {
		input, err := p.value("input", nil)
		if err != nil {
			return nil, err
		}
		regex, err := p.value("regex", nil)
		if err != nil {
			return nil, err
		}
		options, err := p.value("options", nil)
		if err != nil || bsonval.IsNullish(input) || bsonval.IsNullish(regex) {
			return false, err
		}
		text, ok := input.(string)
		if !ok {
			return nil, mongoerr.New(51104, "%s needs 'input' to be of type string", name)
		}
		given, ok := options.(string)
		if !ok && !bsonval.IsNullish(options) {
			return nil, mongoerr.New(51106, "%s needs 'options' to be of type string", name)
		}
		pattern, isText := regex.(string)
		if r, is := regex.(bson.Regex); is {
			if r.Options != "" && given != "" {
				return nil, mongoerr.New(51107, "%s found regex option(s) specified in both 'regex' and 'option' fields", name)
			}
			pattern, given = r.Pattern, r.Options+given
		} else if !isText {
			return nil, mongoerr.New(51105, "%s needs 'regex' to be of type string or regex", name)
		}
		compiled, err := bsonval.CompileRegex(pattern, given)
		if err != nil {
			return nil, err
		}
		return compiled.Match(text)
	})
}
