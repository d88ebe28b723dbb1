package redisport

// Script is a Lua script. The simulated server identifies it by Name.
type Script struct {
	Name   string
	Source string
}

// Version is the format of the records that these scripts write. Records of another version are
// left alone.
const Version = "1"

// A claim's record is a hash with these fields: v version, s state (P pending, C completed, F
// freed, X tombstone), t token, n fencing token, u lease expiry in milliseconds, d lease duration,
// f fingerprint, k result kind, r payload, p pinned, a remembered.
//
// A reply starts with a status word. Every script returns "version" for a record of an unknown
// version.
const prelude = `
local time = redis.call('TIME')
local us = time[1] * 1000000 + time[2]
local ms = math.floor(us / 1000)
local function text(number) return string.format('%.0f', number) end
`

const recordPrelude = prelude + `
local r = redis.call('HMGET', KEYS[1], 'v', 's', 't', 'n', 'u', 'f', 'k', 'r', 'p', 'a', 'd')
local version, state, token, fence, lease_until, print = r[1], r[2], r[3], tonumber(r[4] or 0), tonumber(r[5] or 0), r[6]
` + versionCheck

// clampLease limits the remaining lease to its granted duration, in case the clock went back.
const clampLease = `
if state == 'P' and r[11] and lease_until > ms + r[11] then
  lease_until = ms + r[11]
  redis.call('HSET', KEYS[1], 'u', text(lease_until))
end
`

// ownerPrelude is a cheaper prelude for scripts that only check ownership.
const ownerPrelude = `
local r = redis.call('HMGET', KEYS[1], 'v', 's', 't', 'a')
local version, state, token, remembered = r[1], r[2], r[3], r[4]
` + versionCheck

const versionCheck = `
if version and version ~= '` + Version + `' then return {'version', version} end
`

// The scripts. Each names its arguments in its first line.
var (
	// Claim returns {state, fence, lease left in ms, fingerprint, kind, payload}.
	Claim = &Script{"claim", recordPrelude + clampLease + `
local mine, lease, wanted = ARGV[1], tonumber(ARGV[2]), ARGV[4]
local function take(word, n)
  n = text(n)
  if ARGV[6] == '1' then redis.call('HSET', KEYS[1], 'a', '1') end
  redis.call('HSET', KEYS[1], 'v', '` + Version + `', 's', 'P', 't', mine, 'n', n, 'u', text(ms + lease), 'd', ARGV[2], 'f', wanted, 'p', ARGV[5])
  redis.call('PEXPIRE', KEYS[1], math.max(tonumber(ARGV[3]), lease))
  return {word, n, '0', '', '', ''}
end
if not state then return take('claimed', us) end
if state == 'F' then return take('claimed', math.max(fence + 1, us)) end
if state == 'X' then return {'tombstoned', '0', '0', '', '', ''} end
local function label(text) return string.match(text, '^([^:]*):') or '' end
local differs = print ~= '' and wanted ~= '' and print ~= wanted and label(print) == label(wanted)
if state == 'C' then
  if differs then return {'mismatch', '0', '0', '', '', ''} end
  return {'replay', '0', '0', print, r[7], r[8]}
end
if token == mine then return take('claimed', fence) end
if differs then return {'mismatch', '0', '0', '', '', ''} end
if lease_until > ms then return {'in flight', '0', text(lease_until - ms), print, '', ''} end
if r[9] == '1' or ARGV[5] == '1' then return {'pinned', '0', '0', '', '', ''} end
return take('takeover', math.max(fence + 1, us))
`}

	// Extend returns {"held"} or {"lost"}.
	Extend = &Script{"extend", recordPrelude + `
local mine, lease = ARGV[1], tonumber(ARGV[2])
if state ~= 'P' or token ~= mine then return {'lost'} end
redis.call('HSET', KEYS[1], 'u', text(ms + lease), 'd', ARGV[2])
if redis.call('PTTL', KEYS[1]) < lease then redis.call('PEXPIRE', KEYS[1], text(lease)) end
return {'held'}
`}

	// Complete returns {"held"} or {"lost"}.
	Complete = &Script{"complete", ownerPrelude + `
local mine, given, kind, payload, ttl = ARGV[1], ARGV[2], ARGV[3], ARGV[4], ARGV[5]
if (state ~= 'P' and state ~= 'C') or token ~= mine then return {'lost'} end
if state == 'C' then -- repeated: WAIT is for what this connection writes, so it writes
  redis.call('HSET', KEYS[1], 's', 'C')
  return {'held'}
end
if given == '' then
  redis.call('HSET', KEYS[1], 's', 'C', 'u', '0', 'k', kind, 'r', payload)
else
  redis.call('HSET', KEYS[1], 's', 'C', 'u', '0', 'k', kind, 'r', payload, 'f', given)
end
redis.call('PEXPIRE', KEYS[1], ttl)
return {'held'}
`}

	// Release returns {"held"}, also for a free key, or {"lost"}. A remembered record stays until
	// it expires.
	Release = &Script{"release", ownerPrelude + `
if not state or state == 'F' then return {'held'} end
if state ~= 'P' or token ~= ARGV[1] then return {'lost'} end
if remembered == '1' then
  redis.call('HSET', KEYS[1], 's', 'F')
  redis.call('HDEL', KEYS[1], 't', 'u', 'd', 'f', 'p')
else
  redis.call('DEL', KEYS[1])
end
return {'held'}
`}

	// Tombstone returns {"in flight", "ran" or "never"; lease left in ms}.
	Tombstone = &Script{"tombstone", recordPrelude + clampLease + `
local ttl = ARGV[1]
if state == 'P' and lease_until > ms then return {'in flight', text(lease_until - ms)} end
local ran = '0'
if state == 'P' or state == 'C' or r[10] == '1' then ran = '1' end
redis.call('DEL', KEYS[1])
redis.call('HSET', KEYS[1], 'v', '` + Version + `', 's', 'X', 'n', text(fence), 'a', ran)
redis.call('PEXPIRE', KEYS[1], ttl)
if ran == '1' then return {'ran', '0'} end
return {'never', '0'}
`}

	// Sweep returns {"released"} or {"kept"}. It checks and deletes atomically, so it cannot race
	// with an owner. A key that is not a hash is foreign, and is skipped without an error.
	Sweep = &Script{"sweep", `
if redis.call('TYPE', KEYS[1]).ok ~= 'hash' then return {'kept'} end
` + recordPrelude + `
if state ~= 'P' or r[9] == '1' or r[10] == '1' or lease_until > ms then return {'kept'} end
redis.call('DEL', KEYS[1])
return {'released'}
`}

	// Lease acquires, renews or releases an exclusive lease, and returns {"held" or "lost", left in
	// ms, fence, cursor}. Its hash has the fields t token, u expiry, d duration, n fencing token
	// and c cursor.
	Lease = &Script{"lease", prelude + `
local verb, mine, ttl, save, cursor, memory = ARGV[1], ARGV[2], tonumber(ARGV[3]), ARGV[4], ARGV[5], tonumber(ARGV[6])
local r = redis.call('HMGET', KEYS[1], 't', 'u', 'n', 'c', 'd')
local token, ends, fence, saved = r[1], tonumber(r[2] or 0), tonumber(r[3] or 0), r[4] or ''
local function answer(word, left) return {word, text(left), text(fence), saved} end
if verb == 'acquire' then
  if r[5] and ends > ms + r[5] then -- the clock was set back
    ends = ms + r[5]
    redis.call('HSET', KEYS[1], 'u', text(ends))
  end
  if ends > ms and token ~= mine then return answer('lost', ends - ms) end
  if ends <= ms or token ~= mine then fence = math.max(fence + 1, us) end
else
  if not token or token ~= mine then return answer('lost', 0) end
  if save == '1' then saved = cursor end
end
if verb == 'release' then
  redis.call('HDEL', KEYS[1], 't', 'u', 'd')
  redis.call('HSET', KEYS[1], 'n', text(fence), 'c', saved)
else
  redis.call('HSET', KEYS[1], 't', mine, 'u', text(ms + ttl), 'd', ARGV[3], 'n', text(fence), 'c', saved)
end
redis.call('PEXPIRE', KEYS[1], text(math.max(memory, ttl)))
return answer('held', ttl)
`}
)

// Scripts lists all scripts.
var Scripts = []*Script{Claim, Extend, Complete, Release, Tombstone, Sweep, Lease}
