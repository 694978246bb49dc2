/**
 * The completion scripts. They pass the words to `nokv __complete` (complete.ts) and list no commands, so they never go
 * stale.
 */

const BASH = `# Completion of nokv for bash. In ~/.bashrc: eval "$(nokv completion bash)"
_nokv() {
  local line=\${COMP_LINE:0:COMP_POINT} words=() word rest kind
  # Bash cuts words at = and :. Join the parts that have no space between them.
  for word in "\${COMP_WORDS[@]:0:COMP_CWORD+1}"; do
    rest=\${line#"\${line%%[![:space:]]*}"}
    word=\${rest:0:\${#word}}
    if [[ $rest == "$line" && \${#words[@]} -gt 0 ]]; then
      words[\${#words[@]}-1]+=$word
    else
      words+=("$word")
    fi
    line=\${rest:\${#word}}
  done
  COMPREPLY=()
  {
    read -r kind
    while IFS=$'\\t' read -r word rest; do COMPREPLY+=("$word"); done
  } <<< "$(nokv __complete "\${words[@]:1}" 2>/dev/null)"
  # Bash 3 has no compopt: it offers files whenever there is no word.
  case $kind in
    words) compopt +o default 2>/dev/null ;;
    directories) compopt +o default -o dirnames 2>/dev/null ;;
  esac
  return 0
}
complete -o default -F _nokv nokv
`;

const ZSH = `#compdef nokv
# Completion of nokv for zsh. In ~/.zshrc, after compinit: eval "$(nokv completion zsh)"
_nokv() {
  local -a lines
  lines=("\${(@f)$(nokv __complete "\${(@Q)words[2,CURRENT-1]}" "$PREFIX" 2>/dev/null)}")
  compset -P 1 '--[^=]##='
  case $lines[1] in
    files) _files ;;
    directories) _files -/ ;;
    *)
      lines=(\${\${\${lines[2,-1]//:/\\\\:}%$'\\t'}/$'\\t'/:})
      _describe nokv lines
      ;;
  esac
}
# As the file _nokv in $fpath, this script runs at the first Tab.
if [[ $funcstack[1] == _nokv ]]; then _nokv "$@"; else compdef _nokv nokv; fi
`;

const FISH = `# Completion of nokv for fish: nokv completion fish > ~/.config/fish/completions/nokv.fish
function __nokv_complete
    set -l words (commandline -opc)
    set -e words[1]
    set -l typed (commandline -ct)
    set -l lines (nokv __complete $words "$typed" 2>/dev/null)
    set -l flag (string match -r -- '^--[^=]+=' "$typed")
    set -l value (string replace -r -- '^--[^=]+=' '' "$typed")
    # Fish completes paths for a command that it does not know.
    switch "$lines[1]"
        case files
            set lines (complete -C "__nokv_path $value")
        case directories
            set lines (complete -C "__nokv_path $value" | string match -r '^.*/$')
        case '*'
            set -e lines[1]
    end
    string join -- \\n "$flag"$lines
end
complete -c nokv -e
complete -c nokv -f -a '(__nokv_complete)'
`;

/** The scripts by shell name. */
export const COMPLETION_SCRIPTS = { bash: BASH, zsh: ZSH, fish: FISH } as const;
