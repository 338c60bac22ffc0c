# Completion of decree for fish. `decree --complete` knows the words, and fish quotes them.

function __decree_complete
    set -l words (commandline -opc)
    set -l program (string replace -r '^~' -- $HOME $words[1])
    set -l typed (commandline -ct | string unescape)
    command -q $program; or return
    $program --complete $words[2..] "$typed" 2>/dev/null </dev/null
    if test $status = 1
        # fish offers files for a command that it does not know.
        complete -C "__decree_files "(commandline -ct)
    end
end

complete -c decree -f -a '(__decree_complete)'
