package postgres

// How statements appear in the journal. Nothing here changes what the server gets.

import (
	"encoding/binary"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/fencepost-sim/fencepost/internal/backend/sqltext"
)

type statement struct {
	portal
	described     sqltext.Statement
	paramOIDs     []uint32
	columns       []pgproto3.FieldDescription
	secret        bool
	readsActivity bool
	isOnDatabase  bool     // it creates, alters or drops one
	unreplayed    []string // the functions in its text that do not replay
	// The intervals in its text are found once, since a poll binds it again and again.
	literals    []time.Duration
	hasInterval bool
	formulas    []formula
}

var dialect = sqltext.Dialect{
	Store: "postgres", NameQuotes: `"`,
	Literal:          regexp.MustCompile(`(?s)[eE]'(?:[^'\\]|\\.|'')*'|'[^']*'|\$[a-zA-Z_]*\$.*\$[a-zA-Z_]*\$`),
	LiteralOrComment: regexp.MustCompile(`(?s)'[^']*'|--[^\n]*|/\*.*?\*/`),
}

// statementOf is newStatement for a session. Each connection of each run prepares the same few
// statements, so the server remembers what their text says.
func (s *server) statementOf(sql string, paramOIDs []uint32) *statement {
	own := *s.statements.Get(sql, s.cluster.describe)
	own.paramOIDs = paramOIDs
	return &own
}

func (c *Cluster) describe(sql string) *statement {
	s := newStatement(sql)
	s.readsActivity = readsActivity(sql)
	s.unreplayed = c.unreplayedIn(s.text)
	return s
}

func newStatement(sql string) *statement {
	described := dialect.Describe(sql)
	s := &statement{portal: portal{described.Point, described.Text}, described: described, secret: described.IsSecret}
	lower := strings.ToLower(s.text)
	s.isOnDatabase = databaseCommand.MatchString(lower)
	s.literals = literalIntervals(s.text)
	s.hasInterval = strings.Contains(lower, "interval")
	if s.hasInterval {
		s.formulas = formulasIn(lower, computedIntervals...)
	}
	return s
}

func (s *statement) bind(bind *pgproto3.Bind) bound {
	b := bound{portal: s.portal, source: s, resultFormats: bind.ResultFormatCodes, leases: slices.Clone(s.literals)}
	if s.secret {
		return b
	}
	var values []parameter
	var shown []string
	for i, value := range bind.Parameters {
		var oid uint32
		if i < len(s.paramOIDs) {
			oid = s.paramOIDs[i]
		}
		values = append(values, decodeParameter(oid, isBinary(bind.ParameterFormatCodes, i), value))
		text := values[i].String()
		if s.described.HidesStrings && values[i].isText {
			text = sqltext.Hidden
		}
		shown = append(shown, fmt.Sprintf("$%d = %s", i+1, text))
		b.leases = append(b.leases, values[i].duration.Abs())
	}
	for _, computed := range s.computed(values) {
		shown = append(shown, fmt.Sprintf("%s = interval %v", computed.source, computed.duration))
		b.leases = append(b.leases, computed.duration)
	}
	if len(shown) > 0 {
		b.text += " -- " + strings.Join(shown, ", ")
	}
	return b
}

// parameter is a value of a statement or of its result.
type parameter struct {
	value    string
	isText   bool
	duration time.Duration // of an interval, or from now to a time
}

func (p parameter) String() string {
	if p.isText {
		return fmt.Sprintf("%.40q", p.value)
	}
	return p.value
}

// decodeParameter shows times relative to now, so that a timeline shows leases.
func decodeParameter(oid uint32, inBinary bool, value []byte) parameter {
	const xid8OID = 5069 // not in every version of pgtype
	switch {
	case value == nil:
		return parameter{value: "NULL"}
	case oid == pgtype.XIDOID, oid == xid8OID:
		return parameter{value: "xid"} // they differ from run to run
	case !inBinary, oid == pgtype.TextOID, oid == pgtype.VarcharOID:
		return parameter{value: string(value), isText: true}
	}
	var padded [16]byte
	copy(padded[:], value)
	number := int64(binary.BigEndian.Uint64(padded[:]))
	switch oid {
	case pgtype.BoolOID:
		return parameter{value: fmt.Sprint(number != 0)}
	case pgtype.Int2OID, pgtype.Int4OID, pgtype.Int8OID:
		return parameter{value: fmt.Sprint(number >> max(0, 64-8*len(value)))}
	case pgtype.Float8OID:
		return parameter{value: strconv.FormatFloat(math.Float64frombits(uint64(number)), 'g', 15, 64)}
	case pgtype.UUIDOID:
		return parameter{value: uuid.UUID(padded).String()}
	case pgtype.IntervalOID:
		if d := time.Duration(number) * time.Microsecond; binary.BigEndian.Uint64(padded[8:]) == 0 { // no days or months
			return parameter{value: fmt.Sprint("interval ", d), duration: d}
		}
	case pgtype.TimestampOID, pgtype.TimestamptzOID:
		const year2000 = 946684800e6
		at := time.UnixMicro(number + year2000)
		if ahead := time.Until(at).Round(time.Millisecond); ahead.Abs() <= 24*time.Hour {
			return parameter{value: strings.Replace("now+"+ahead.String(), "+-", "-", 1), duration: ahead}
		}
		return parameter{value: at.UTC().Format(time.RFC3339)}
	}
	return parameter{value: fmt.Sprintf("%d bytes", len(value))}
}
