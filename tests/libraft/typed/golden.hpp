// Golden samples of format 1, computed from docs/internals/typed-format.md without the library.
// Never edit them: if a test fails, stored data would no longer open.
#pragma once

#include <string_view>

namespace typed_golden {

using namespace std::string_view_literals;

inline constexpr std::string_view command_1 =
    "Put\000\201\344\371\272\365\344\344\344\344\000x\366\031\177\201\361\372\001\203\001\361"
    "\310\000\001~\376\203a\000b\000\001\201x\211\000\001\201\001\363\001\021p\000\370\277"
    "\370\000\000\000\000\000\000\204lamp}\376\324"sv;

inline constexpr std::string_view reply_1 =
    "\201\001\177\201\361\372\001\203\001\361\310\000\001~\376\203a\000b\000\001\201x\211\000"
    "\001\201\001\363\001\021p\000\370\277\370\000\000\000\000\000\000\000"sv;

inline constexpr std::string_view snapshot_1 =
    "raftmap\001\000\000\274\002\000\000libraft tables 1\nversion 1\ncommand Put: {item: {col"
    "our: enum{green = 0, red = -1}, is_new: bool, life: ms, marks: set<u8>, place: optional<"
    "{floor: i16, zone: string}>, seen: map<(string, index)>, sizes: list<u32>, weight: doubl"
    "e}, name: string, rank: i64} -> optional<{colour: enum{green = 0, red = -1}, is_new: boo"
    "l, life: ms, marks: set<u8>, place: optional<{floor: i16, zone: string}>, seen: map<(str"
    "ing, index)>, sizes: list<u32>, weight: double}>\ntable items: (string, i64) -> {colour:"
    " enum{green = 0, red = -1}, is_new: bool, life: ms, marks: set<u8>, place: optional<{flo"
    "or: i16, zone: string}>, seen: map<(string, index)>, sizes: list<u32>, weight: double}\n"
    "timers ends: (string, i64) -> time\n\024\000\000\000\000\000\001\364J\201|\200ends\000la"
    "mp\000\000}\376\324\016\000\006\000\000\000ends\000lamp\000\000}\376\324\201\364J\201|"
    "\200\017\000)\000\000\000items\000lamp\000\000}\376\324\201\177\201\361\372\001\203\001"
    "\361\310\000\001~\376\203a\000b\000\001\201x\211\000\001\201\001\363\001\021p\000\370"
    "\277\370\000\000\000\000\000\000\000\000\004\000\000\000\000\000\000\000"sv;

inline constexpr std::string_view command_2 =
    "Put\000\202\344\001\303z\344\344\373\344\277\232\330\011\344\201\361\372\001\203\001\361"
    "\310\000\001~\376\203a\000b\000\001\201x\211\000\001\201\001\363\001\021p\000\362\001"
    "\364\370\277\370\000\000\000\000\000\000\200\366\001\000\000\000\000\000"sv;

inline constexpr std::string_view clear_2 =
    "Clear\000\202\344\001\303z\344\344\373\344\277\232\330\011"sv;

inline constexpr std::string_view reply_2 =
    "\202\001\344\201\361\372\001\203\001\361\310\000\001~\376\203a\000b\000\001\201x\211\000"
    "\001\201\001\363\001\021p\000\362\001\364\370\277\370\000\000\000\000\000\000\000"sv;

inline constexpr std::string_view snapshot_2 =
    "raftmap\001\000\000\254\003\000\000libraft tables 1\nversion 2\ncommand Clear: {} -> () "
    "since 2\ncommand Put: {item: {colour: enum{blue = 100 since 2, green = 0, red = -1}, is_"
    "new: bool, life: ms, marks: set<u8>, place: optional<{floor: i16, zone: string}>, seen: "
    "map<(string, index)>, sizes: list<u32>, stock: u16 since 2 default 87, weight: double}, "
    "name: string, rank: i64} -> optional<{colour: enum{blue = 100 since 2, green = 0, red = "
    "-1}, is_new: bool, life: ms, marks: set<u8>, place: optional<{floor: i16, zone: string}>"
    ", seen: map<(string, index)>, sizes: list<u32>, stock: u16 since 2 default 87, weight: d"
    "ouble}>\ntable items: (string, i64) -> {colour: enum{blue = 100 since 2, green = 0, red "
    "= -1}, is_new: bool, life: ms, marks: set<u8>, place: optional<{floor: i16, zone: string"
    "}>, seen: map<(string, index)>, sizes: list<u32>, stock: u16 since 2 default 87, weight:"
    " double}\ntable places: {zone: string, floor: i16} -> () since 2\ntimers ends: (string, "
    "i64) -> time\n\024\000\000\000\000\000\001\364J\201|\200ends\000\000\000\366\001\000\000"
    "\000\000\000\024\000\000\000\000\000\001\364J\201|\200ends\000lamp\000\000}\376\324\016"
    "\000\006\000\000\000ends\000\000\000\366\001\000\000\000\000\000\202\364J\201|\200\016"
    "\000\006\000\000\000ends\000lamp\000\000}\376\324\201\364J\201|\200\017\000,\000\000\000"
    "items\000\000\000\366\001\000\000\000\000\000\202\344\201\361\372\001\203\001\361\310"
    "\000\001~\376\203a\000b\000\001\201x\211\000\001\201\001\363\001\021p\000\362\001\364"
    "\370\277\370\000\000\000\000\000\000\017\000)\000\000\000items\000lamp\000\000}\376\324"
    "\201\177\201\361\372\001\203\001\361\310\000\001~\376\203a\000b\000\001\201x\211\000\001"
    "\201\001\363\001\021p\000\370\277\370\000\000\000\000\000\000\017\000\001\000\000\000pla"
    "ces\000a\000\377b\000\000~\376\202\000\000\010\000\000\000\000\000\000\000"sv;

}  // namespace typed_golden
