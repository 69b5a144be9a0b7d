-- Sends the requests of a file, again and again. Each follows a line with its length. Arguments: the file.
-- They are not kept in memory: LuaJIT hashes only parts of a string, so many similar ones take quadratic time.
local file

function init(arguments)
    file = assert(io.open(arguments[1], "rb"))
end

function request()
    if not file:read(0) then file:seek("set") end
    return file:read(tonumber(file:read("*l")))
end
